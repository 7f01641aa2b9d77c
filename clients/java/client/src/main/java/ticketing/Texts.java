package ticketing;

/** Removes what editors, shells and env files leave around a value. */
final class Texts {
    private Texts() {}

    /** Without a byte order mark, outer white space and one pair of quotes. */
    static String cleaned(String text) {
        return unquoted(withoutMark(text).strip());
    }

    static String withoutMark(String text) {
        return text.startsWith("\uFEFF") ? text.substring(1) : text;
    }

    static String trimmed(String text, String characters) {
        int begin = 0;
        int end = text.length();
        while (begin < end && characters.indexOf(text.charAt(begin)) >= 0) {
            begin++;
        }
        while (begin < end && characters.indexOf(text.charAt(end - 1)) >= 0) {
            end--;
        }
        return text.substring(begin, end);
    }

    static String unquoted(String text) {
        boolean isQuoted = text.length() >= 2
                && (text.startsWith("\"") && text.endsWith("\"") || text.startsWith("'") && text.endsWith("'"));
        return isQuoted ? text.substring(1, text.length() - 1) : text;
    }
}
