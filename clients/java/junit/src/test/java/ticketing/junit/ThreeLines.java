package ticketing.junit;

import java.time.Duration;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;

/** A program that knows only its environment. */
final class ThreeLines {
    private ThreeLines() {}

    public static void main(String[] arguments) {
        try (Broker broker = Broker.fromEnv();
                Ticket ticket = broker.acquire("k", AcquireOptions.of(Duration.ofSeconds(9), Duration.ofSeconds(30)))) {
            System.out.print(ticket.domain().isCluster() + " " + Long.toUnsignedString(ticket.token()));
        }
    }
}
