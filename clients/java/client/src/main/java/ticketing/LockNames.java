package ticketing;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Objects;

/** Turns any name, such as a path or a URL, into a valid key. The adapters in all languages use the same rule. */
public final class LockNames {
    /**
     * The longest key produced: four bytes below the server's limit, so the ShedLock adapter can append {@code #min}.
     */
    private static final int KEY_SIZE_BYTES_MAX = 124;

    /** How much of an overlong name is kept in front of the {@code #} and the hash. */
    private static final int BEGINNING_SIZE_BYTES_MAX = 59;

    private LockNames() {}

    /**
     * Converts a name to a key. Space, LF, CR, {@code %} and {@code #} become {@code %20}, {@code %0A}, {@code %0D},
     * {@code %25} and {@code %23}. If the escaped name is longer than 124 bytes, it is cut to at most 59 bytes, and
     * followed by {@code #} and the hexadecimal SHA-256 of the whole escaped name.
     *
     * <p>This changes some valid keys too, so all programs that use such a key must adopt the function together.
     *
     * @param name any text. To get the key that an adapter uses, put the adapter's prefix in front
     * @return a key of at most 124 bytes
     * @throws TicketingException.InvalidInput if the name is empty or not valid Unicode
     */
    public static String key(String name) {
        if (Objects.requireNonNull(name, "name").isEmpty()) {
            throw new TicketingException.InvalidInput("the lock's name must not be empty");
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
