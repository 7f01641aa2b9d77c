package ticketing;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import java.util.regex.Pattern;

/** Checks keys by the same rules as the server. */
final class Keys {
    private static final Pattern CONTROL =
            Pattern.compile("[\\p{Cc}\\x{61C}\\x{200E}\\x{200F}\\x{202A}-\\x{202E}\\x{2066}-\\x{2069}]");

    private Keys() {}

    /** Checks a key and returns its bytes. */
    static byte[] checked(String key) {
        byte[] bytes = utf8(Objects.requireNonNull(key, "key"));
        boolean valid = bytes.length >= 1 && bytes.length <= Limits.KEY_SIZE_BYTES_MAX;
        for (byte b : bytes) {
            valid &= b != ' ' && b != '\n' && b != '\r';
        }
        if (!valid) {
            String start = key.substring(0, Math.min(key.length(), Limits.KEY_SIZE_BYTES_MAX));
            throw new TicketingException.InvalidInput("key \"" + escaped(start) + "\" (" + bytes.length
                    + " bytes): a key must be 1 to " + Limits.KEY_SIZE_BYTES_MAX
                    + " bytes of UTF-8, with no spaces or line breaks; LockNames.key turns any name into a key");
        }
        return bytes;
    }

    /** Checks the keys, sorts them by their bytes and removes duplicates. */
    static List<byte[]> checkedSet(Collection<String> keys) {
        TreeSet<byte[]> sorted = new TreeSet<>(Arrays::compareUnsigned);
        for (String key : Objects.requireNonNull(keys, "keys")) {
            sorted.add(checked(Objects.requireNonNull(key, "an element of keys")));
        }
        if (sorted.isEmpty() || sorted.size() > Limits.SET_KEY_COUNT_MAX) {
            throw new TicketingException.InvalidInput("the key set has " + sorted.size() + " keys; expected 1 to "
                    + Limits.SET_KEY_COUNT_MAX + " distinct keys");
        }
        return List.copyOf(sorted);
    }

    static List<String> texts(List<byte[]> keys) {
        return keys.stream().map(key -> new String(key, StandardCharsets.UTF_8)).toList();
    }

    /** The keys for a message. */
    static String shown(List<byte[]> keys) {
        return escaped(texts(keys).toString());
    }

    /** The keys for a sentence, each in quotes. */
    static String quoted(List<byte[]> keys) {
        return "\"" + escaped(String.join("\", \"", texts(keys))) + "\"";
    }

    /** Escapes the characters that could control a terminal, forge a line of a log or reorder the text. */
    static String escaped(String text) {
        return CONTROL.matcher(text).replaceAll(match -> "\\\\u%04x".formatted((int) match.group().charAt(0)));
    }

    static byte[] utf8(String key) {
        try {
            // This reports lone surrogates. String.getBytes would replace them.
            ByteBuffer encoded = StandardCharsets.UTF_8.newEncoder().encode(CharBuffer.wrap(key));
            return Arrays.copyOf(encoded.array(), encoded.limit());
        } catch (CharacterCodingException cause) {
            throw new TicketingException.InvalidInput("a key must be valid Unicode; "
                    + "this one has a lone surrogate", cause);
        }
    }
}
