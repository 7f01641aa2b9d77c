package ticketing;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Removes the blanks, quotes and byte order marks that editors, shells and env files leave around a value. */
final class Texts {
    /** The characters that count as blanks: white space, control characters and other invisible characters. */
    private static final String BLANKS = "\\x01-\\x20\\x7F-\\xA0\\xAD\\u034F\\u061C\\u115F\\u1160\\u1680\\u180E"
            + "\\u2000-\\u200F\\u2028-\\u202F\\u205F-\\u206F\\u3000\\u3164\\uFEFF\\uFFA0\\uFFF9-\\uFFFB"
            + "\\x{E0000}-\\x{E007F}";

    static final Pattern BLANK = Pattern.compile("[" + BLANKS + "]");
    /** Matches a blank or a curly quote, which can slip in when a value is pasted from a document. */
    static final Pattern PASTED = Pattern.compile("[" + BLANKS + "\\u2018-\\u201F]");

    private static final Pattern WITHIN_BLANKS = Pattern.compile("(?s)[^" + BLANKS + "](?:.*[^" + BLANKS + "])?");
    private static final Pattern QUOTED = Pattern.compile("(?s)\".*\"|'.*'|\\u201C.*\\u201D|\\u2018.*\\u2019");

    private Texts() {}

    /** Trims blanks, removes one pair of enclosing quotes if there is one, and trims blanks again. */
    static String cleaned(String text) {
        String bare = withoutOuterBlanks(text);
        return QUOTED.matcher(bare).matches() ? withoutOuterBlanks(bare.substring(1, bare.length() - 1)) : bare;
    }

    static String withoutOuterBlanks(String text) {
        Matcher inner = WITHIN_BLANKS.matcher(text);
        return inner.find() ? inner.group() : "";
    }
}
