package ticketing.junit;

import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;

/** The example of the handbook. */
@ExtendWith(TicketingExtension.class)
class OrderTest {
    @Test
    void anOrderHasOneHolder(Broker broker, Broker rival) {
        AcquireOptions oneTry = AcquireOptions.of(Duration.ZERO, Duration.ofSeconds(30));
        Ticket ticket = broker.acquire("order-1234", oneTry);
        assertThrows(TicketingException.Timeout.class, () -> rival.acquire("order-1234", oneTry));
        ticket.close();
    }
}
