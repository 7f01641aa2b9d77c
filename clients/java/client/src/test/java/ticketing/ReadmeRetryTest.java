package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import ticketing.ScriptedServer.Received;

/** Runs the README's retry loop with work that takes a second, busy lock. */
class ReadmeRetryTest {
    private static final int RUN_SECONDS_MAX = 120;
    private static final String WORK = "System.out.println(\"charged\"); broker.acquire(\"busy\", times).close();";

    @Test
    void theLoopRetriesTheAcquireButNotTheWork(@TempDir Path folder) throws Exception {
        String readme = Files.readString(Path.of("../README.md"));
        String example = readme.split("<!-- run: Retry.java: .*\\R```java\\R")[1].split("```")[0];
        Path source = folder.resolve("Retry.java");
        Files.writeString(source, example.replaceFirst("System.out.println\\(\"holding .*", WORK));

        String output;
        try (ScriptedServer server = ScriptedServer.single(busy())) {
            output = run(source, server);
        }

        assertEquals(1, output.lines().filter("charged"::equals).count(), output);
        assertTrue(output.contains("TicketingException$Timeout") && output.contains("\"busy\""), output);
    }

    /** Answers the first acquire, and every acquire of the key "busy", with a timeout. */
    private static Consumer<Received> busy() {
        AtomicBoolean isFirst = new AtomicBoolean(true);
        Consumer<Received> friendly = ScriptedServer.friendly();
        return request -> {
            boolean isBusy = new String(request.body(), StandardCharsets.ISO_8859_1).endsWith("busy");
            if (request.op() == 'A' && (isFirst.getAndSet(false) || isBusy)) {
                request.peer().reply('T', request.requestId());
            } else {
                friendly.accept(request);
            }
        };
    }

    private static String run(Path source, ScriptedServer server) throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        Path output = source.resolveSibling("output");
        ProcessBuilder command = new ProcessBuilder(java, "-cp", "target/classes", source.toString());
        command.environment().keySet().removeIf(name -> name.startsWith("TICKETING_"));
        command.environment().put("TICKETING_URL", "ticketing://" + server.address());

        Process process = command.redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            assertTrue(process.waitFor(RUN_SECONDS_MAX, TimeUnit.SECONDS), "the example is still running");
        } finally {
            process.destroyForcibly();
        }
        return Files.readString(output);
    }
}
