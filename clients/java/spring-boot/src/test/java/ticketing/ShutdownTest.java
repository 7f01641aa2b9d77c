package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A process with the README's set-up gets TERM during a job. */
@DisabledOnOs(value = OS.WINDOWS, disabledReason = "Windows has no TERM")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ShutdownTest {
    private static final AcquireOptions ONE_TRY = AcquireOptions.of(Duration.ZERO, Duration.ofSeconds(30));
    private static final List<String> KEYS = List.of("report", "orders");

    private RealServer server;
    private Process application;

    @BeforeEach
    void start() throws IOException {
        server = RealServer.withLongHolds();
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        ProcessBuilder command =
                new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), JobApplication.class.getName());
        command.environment().keySet().removeIf(name -> name.startsWith("TICKETING_"));
        command.environment().put("TICKETING_URL", "ticketing://" + server.address());
        application = command.redirectErrorStream(true).start();
    }

    @AfterEach
    void stop() throws IOException {
        application.destroyForcibly().onExit().join();
        server.close();
    }

    @Test
    void aJobKeepsItsLocksToItsEndAndThenTheBrokerIsClosed() throws Exception {
        Broker rival = server.broker();
        printed("tokens: ");
        application.toHandle().destroy();
        assertEquals("open", printed("in the job: "));
        KEYS.forEach(key -> assertThrows(TicketingException.Timeout.class, () -> rival.acquire(key, ONE_TRY)));
        application.getOutputStream().close();
        assertEquals("closed", printed("at exit: "));
        assertEquals(ReleaseOutcome.RELEASED, rival.acquireSet(KEYS, ONE_TRY).release());
    }

    @Test
    void bothAdaptersReportALossDuringTheShutdown() throws Exception {
        String[] tokens = printed("tokens: ").split(" ");
        application.toHandle().destroy();
        printed("in the job: ");
        for (int index = 0; index < KEYS.size(); index++) {
            server.release(KEYS.get(index), Long.parseLong(tokens[index]));
        }
        application.getOutputStream().close();
        String errors = printed("ERROR ticketing: ") + printed("ERROR ticketing: ");
        assertTrue(KEYS.stream().allMatch(errors::contains), errors);
    }

    /** Waits for a line that begins so, and returns its rest. */
    private String printed(String start) throws IOException {
        StringBuilder skipped = new StringBuilder();
        while (true) {
            String line = application.inputReader().readLine();
            assertTrue(line != null, () -> "no line begins with \"" + start + "\":\n" + skipped);
            if (line.startsWith(start)) {
                return line.substring(start.length());
            }
            skipped.append(line).append('\n');
        }
    }
}
