package ticketing;

import java.io.File;
import java.util.List;
import java.util.regex.Pattern;

/** Detects a private key that was given where a file path is expected. */
final class MisplacedSecrets {
    /** {@code -----BEGIN} in plain text, and in Base64 at each of the three possible byte alignments. */
    private static final List<String> PEM_MARKS =
            List.of("-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO");

    private static final Pattern WHITE_SPACE = Pattern.compile("(?U)\\s+");

    private MisplacedSecrets() {}

    /**
     * Throws if a path that could not be opened is really a secret. The exception has no cause, because Java's own
     * errors quote the path.
     *
     * @param role what the file is for, such as "TLS CA file"
     */
    static void refuse(String role, String path) {
        if (hasPem(path) && !new File(path).exists()) {
            throw new TicketingException.InvalidInput(role
                    + " (hidden: looks like PEM text, but a path is expected): "
                    + "there is no such file; save the value in a file, and pass that file's path");
        }
    }

    private static boolean hasPem(String text) {
        // Base64 is often wrapped across lines.
        String joined = WHITE_SPACE.matcher(text).replaceAll("");
        return PEM_MARKS.stream().anyMatch(joined::contains);
    }
}
