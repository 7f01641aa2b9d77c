package ticketing;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Values as people save and type them. */
class InputTest {
    private static void assertRefused(String part, Executable call) {
        String message = assertThrows(TicketingException.InvalidInput.class, call).getMessage();
        assertTrue(message.contains(part), message);
    }

    @Test
    void theErrorOfALimitNamesTheWayBeyondIt() {
        assertRefused("withWaitMax", () -> AcquireOptions.of(Duration.ofSeconds(256), Duration.ofSeconds(30)));
        assertRefused("a long hold with withHoldMax", () -> AcquireOptions.of(Duration.ZERO, Duration.ofMinutes(5)));
        assertRefused("LockNames.key", () -> Keys.checked("uploads/Q3 report.pdf"));
        assertTrue(new TicketingException.ClientCapacity().getMessage().endsWith("BrokerOptions.withPendingCountMax"));
    }
}
