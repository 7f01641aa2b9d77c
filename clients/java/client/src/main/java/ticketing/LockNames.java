package ticketing;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Objects;

/** Turns any name, such as a path or a URL, into a key, by the rule that the adapters of all languages share. */
public final class LockNames {
    /** Leaves room for the {@code #min} of a minimum hold's marker. */
    private static final int KEY_SIZE_BYTES_MAX = 124;

    /** What a longer name keeps before {@code #} and its hash. */
    private static final int BEGINNING_SIZE_BYTES_MAX = 59;

    private LockNames() {}

    /**
     * The key for a name. Space, LF, CR, {@code %} and {@code #} become {@code %20}, {@code %0A}, {@code %0D}, {@code
     * %25} and {@code %23}. A result of more than 124 bytes is cut to at most 59, and followed by {@code #} and the
     * SHA-256 of the whole in hexadecimal digits.
     *
     * <p>This changes some valid keys too, so all programs that use such a key must adopt the function together.
     *
     * @param name any text. For the lock of an adapter, it begins with the adapter's prefix
     * @return a key of at most 124 bytes
     * @throws TicketingException.InvalidInput if the name is empty or not valid Unicode
     */
    public static String key(String name) {
        if (Objects.requireNonNull(name, "name").isEmpty()) {
            throw new TicketingException.InvalidInput("the lock's name is empty; give it one");
        }

        String escaped = name.replace("%", "%25")
                .replace(" ", "%20")
                .replace("\n", "%0A")
                .replace("\r", "%0D")
                .replace("#", "%23");
        byte[] bytes = Keys.utf8(escaped);
        if (bytes.length <= KEY_SIZE_BYTES_MAX) {
            return escaped;
        }

        int size = BEGINNING_SIZE_BYTES_MAX;
        // The cut must not fall inside a character.
        while ((bytes[size] & 0xc0) == 0x80) {
            size--;
        }
        return new String(bytes, 0, size, StandardCharsets.UTF_8) + "#" + HexFormat.of().formatHex(sha256(bytes));
    }

    private static byte[] sha256(byte[] bytes) {
        try {
            return MessageDigest.getInstance("SHA-256").digest(bytes);
        } catch (NoSuchAlgorithmException missing) {
            throw new IllegalStateException("this Java has no SHA-256", missing);
        }
    }
}
