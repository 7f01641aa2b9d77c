package ticketing;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/** The client token for new connections. A token from a regular file changes if a server refuses it. Thread-safe. */
final class ClientToken {
    /** The token file's absolute path, or {@code null} if the token didn't come from a regular file. */
    private final Path file;

    private volatile byte[] bytes;

    /** A token that never changes. An empty array means that there is no token. */
    ClientToken(byte[] bytes) {
        this.bytes = bytes;
        this.file = null;
    }

    /** Reads a token file. Links stay in the path, because a rotation may point them at another file. */
    ClientToken(String file) {
        this.bytes = Tokens.read(file);
        this.file = Files.isRegularFile(Path.of(file)) ? Path.of(file).toAbsolutePath() : null;
    }

    byte[] bytes() {
        return bytes;
    }

    /** Reads the token file again, and returns whether new connections will use another token than {@code refused}. */
    boolean replace(byte[] refused) {
        try {
            // Opening a pipe that has replaced the file would block.
            if (file != null && Files.isRegularFile(file)) {
                bytes = Tokens.read(file.toString());
            }
        } catch (TicketingException.InvalidInput unusable) {
            // The file may be half written. The next refusal reads it again.
        }
        return !Arrays.equals(bytes, refused);
    }
}
