package ticketing;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Values as people save and type them. */
class InputTest {
    private static void assertRefused(String part, Executable call) {
        String message = assertThrows(TicketingException.InvalidInput.class, call).getMessage();
        assertTrue(message.contains(part), message);
    }

    @Test
    void anAddressMayLackItsPort() {
        assertEquals(new Endpoint("locks.test", 5225), Endpoint.parse(" locks.test\n"));
        assertEquals(new Endpoint("::1", 5225), Endpoint.parse("[::1]"));
        assertEquals(new Endpoint("::1", 7), Endpoint.parse("\t[::1]:7 "));
        assertRefused("brackets", () -> Endpoint.parse("::1"));
    }

    @Test
    void aTokenLosesOneLineEnd() {
        BrokerOptions options = BrokerOptions.single("localhost");
        String token = " 0123456789abcd\n";
        for (String end : List.of("\n", "\r\n", "\r")) {
            assertArrayEquals(token.getBytes(StandardCharsets.UTF_8), options.withToken(token + end).token());
        }
        assertRefused("15 bytes", () -> options.withToken(token));
    }

    @Test
    void aCaFileIsReadOnlyUpToItsLimit() {
        assertRefused("/dev/zero: it is larger than 4 MiB", () -> TlsOptions.caFile(Path.of("/dev/zero")));
    }

    @Test
    void theErrorOfALimitNamesTheWayBeyondIt() {
        assertRefused("withWaitMax", () -> AcquireOptions.of(Duration.ofSeconds(256), Duration.ofSeconds(30)));
        assertRefused("a long hold with withHoldMax", () -> AcquireOptions.of(Duration.ZERO, Duration.ofMinutes(5)));
        assertRefused("LockNames.key", () -> Keys.checked("uploads/Q3 report.pdf"));
        assertTrue(new TicketingException.ClientCapacity().getMessage().endsWith("BrokerOptions.withPendingCountMax"));
    }

    @Test
    void aKeyInAMessageIsEscaped() {
        assertRefused("\"a\\u000a\\u007f\\u0085\\u202eü\"", () -> Keys.checked("a\n\u007f\u0085\u202eü"));
    }
}
