package ticketing.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import ticketing.Broker;
import ticketing.TicketingException;

/** The helper with the real program, and with scripts that misbehave. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class TestServerTest {
    @TempDir
    Path folder;

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theSameProgramWorksWithOneServerAndWithATlsCluster(boolean cluster) throws Exception {
        ServerOptions options = ServerOptions.defaults();
        try (TestServer server = TestServer.start(cluster ? options.withNodes(3).withTls() : options)) {
            assertEquals(cluster, server.url().startsWith("ticketings://"));
            String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
            ProcessBuilder program =
                    new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), ThreeLines.class.getName());
            program.environment().keySet().removeIf(name -> name.startsWith("TICKETING_"));
            program.environment().put("TICKETING_URL", server.url());
            Process process = program.redirectErrorStream(true).start();
            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertTrue(output.matches("(?s).*" + cluster + " [1-9]\\d*"), output);
            assertEquals(0, process.waitFor());
        }
    }

    @Test
    void closingEndsBrokersAndServer() throws Exception {
        TestServer server = TestServer.start(script("exec ticketing-server \"$@\"").withNodes(3));
        Broker broker = server.broker(options -> options.withPendingCountMax(1));
        broker.awaitReady(Duration.ofSeconds(30));
        String token = server.url().split("://|@")[1];
        assertFalse((server + " " + broker).contains(token));
        server.close();
        server.close();
        assertEnded();
        assertThrows(TicketingException.Closed.class, () -> broker.awaitReady(Duration.ZERO));
        fails(server::broker, "closed");
    }

    @Test
    void aMissingProgramAndAFailingOneSayWhatIsWrong() throws Exception {
        fails(() -> TestServer.start(ServerOptions.defaults().withProgram(folder.resolve("none"))), "cargo install");
        ServerOptions failing = script("echo no free port >&2; exit 1");
        fails(() -> TestServer.start(failing), "no free port");
    }

    @Test
    void aProgramThatNeverGetsReadyIsStopped() throws Exception {
        List<String> command = script("echo stuck >&2; exec sleep 60").command();
        fails(() -> new ServerProcess(command).awaitUrl(Duration.ofSeconds(3)), "3 s; its standard error:\nstuck");
        assertEnded();
    }

    @Test
    void muchOutputBlocksNothingAndAProgramThatStaysIsKilled() throws Exception {
        String noisy = "trap '' TERM; seq 99999 >&2; echo TICKETING_URL=u; seq 99999; touch \"$0.done\"; exec sleep 60";
        try (TestServer server = TestServer.start(script(noisy))) {
            assertEquals("u", server.url());
        }
        assertTrue(Files.exists(folder.resolve("server.done")));
        assertEnded();
    }

    /**
     * Another process makes the program. A child of another test would inherit a file that this process is writing, and
     * Linux does not run a file that is open for writing.
     */
    private ServerOptions script(String text) throws Exception {
        Path source = Files.writeString(folder.resolve("source"), "#!/bin/sh\necho $$ >\"$0.pid\"\n" + text + "\n");
        Path program = folder.resolve("server");
        assertEquals(0, new ProcessBuilder("install", source.toString(), program.toString()).start().waitFor());
        return ServerOptions.defaults().withProgram(program);
    }

    private void assertEnded() throws IOException {
        long id = Long.parseLong(Files.readString(folder.resolve("server.pid")).strip());
        assertTrue(ProcessHandle.of(id).isEmpty());
    }

    private static void fails(Executable call, String part) {
        String message = assertThrows(IllegalStateException.class, call).getMessage();
        assertTrue(message.contains(part), message);
    }
}
