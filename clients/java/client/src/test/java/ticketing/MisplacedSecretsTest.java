package ticketing;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** A secret that was given in place of a path appears neither in the error nor in its causes. */
class MisplacedSecretsTest {
    private static final String SETTING = "token_file (TICKETING_TOKEN_FILE)";
    private static final String HIDDEN = "(hidden: looks like PEM text, but a path is expected)";
    private static final String TOKEN = "0123456789abcdef".repeat(4);
    private static final String KEY_LINE = "ThisLineStandsForTheBodyOfAPrivateKey";
    private static final String KEY = "-----BEGIN PRIVATE KEY-----\n" + KEY_LINE + "\n-----END PRIVATE KEY-----\n";

    @Test
    void aTokenInPlaceOfTheTokenFileIsHidden() {
        for (String path : List.of(TOKEN, "k8Qz/" + TOKEN, "/dev/null/" + TOKEN, TOKEN.repeat(100), TOKEN + "\0")) {
            assertHidden(TOKEN, SETTING, () -> BrokerOptions.fromEnv(Map.of("TICKETING_TOKEN_FILE", path)));
        }
        assertHidden(TOKEN, SETTING, () -> BrokerOptions.fromUrl("ticketing://localhost?token_file=" + TOKEN));
    }

    @Test
    void aPrivateKeyInPlaceOfTheCaFileIsHidden() {
        assertHidden(KEY_LINE, HIDDEN, () -> BrokerOptions.fromEnv(Map.of("TICKETING_TLS_CA", KEY)));
        // A NUL makes the path invalid on every system, as a line break does on Windows.
        assertHidden(KEY_LINE, HIDDEN, () -> BrokerOptions.fromEnv(Map.of("TICKETING_TLS_CA", KEY + "\0")));
    }

    private static void assertHidden(String secret, String says, Executable call) {
        StringWriter output = new StringWriter();
        assertThrows(TicketingException.InvalidInput.class, call).printStackTrace(new PrintWriter(output));

        String trace = output.toString();
        assertFalse(trace.contains(secret), trace);
        assertTrue(trace.contains(says), trace);
    }
}
