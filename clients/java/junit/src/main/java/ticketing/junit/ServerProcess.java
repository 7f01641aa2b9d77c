package ticketing.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.Reader;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/** A running {@code ticketing-server dev}. Background threads read its output, so a full pipe can't block it. */
final class ServerProcess {
    private static final String PREFIX = "TICKETING_URL=";
    private static final Duration STOP_TIME_MAX = Duration.ofSeconds(5);
    /** How long to wait for standard error to close after the server exits. A child process may keep it open. */
    private static final Duration LAST_OUTPUT_TIME_MAX = Duration.ofSeconds(1);

    private static final int LOG_SIZE_CHARS_MAX = 16_384;

    private final String program;
    private final Process process;
    /** The first line of the server's standard output, or an empty string if the output ended without a line. */
    private final CompletableFuture<String> firstLine = new CompletableFuture<>();
    /** The most recent part of the server's standard error. */
    private final StringBuffer log = new StringBuffer();

    private final CompletableFuture<Void> logEnd = new CompletableFuture<>();

    ServerProcess(List<String> command) {
        program = command.get(0);
        try {
            process = new ProcessBuilder(command).start();
        } catch (IOException cause) {
            throw new IllegalStateException(
                    "cannot run " + program + "; install it with `cargo install --locked --path crates/server` "
                            + "in a clone of Ticketing, or set its path with ServerOptions.withProgram",
                    cause);
        }

        inBackground(this::readOutput);
        inBackground(this::readLog);
    }

    /** Waits for the server to print its URL, and returns it. On failure, stops the server and throws. */
    String awaitUrl(Duration timeout) {
        String fault;
        try {
            String line = firstLine.completeOnTimeout(null, timeout.toMillis(), TimeUnit.MILLISECONDS).get();
            if (line != null && line.startsWith(PREFIX)) {
                return line.substring(PREFIX.length());
            }
            fault = line == null ? "was not ready within " + timeout.toSeconds() + " s" : "printed no TICKETING_URL";
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            fault = "was not ready when the thread was interrupted";
        } catch (ExecutionException impossible) {
            throw new AssertionError(impossible);
        }

        stop();
        logEnd.completeOnTimeout(null, LAST_OUTPUT_TIME_MAX.toMillis(), TimeUnit.MILLISECONDS).join();
        throw new IllegalStateException(
                "`" + program + " dev` " + fault + "; its standard error:\n" + log.toString().strip());
    }

    /** Stops the server and waits for it to exit, even if the current thread is interrupted. */
    void stop() {
        try {
            process.getOutputStream().close();
        } catch (IOException ended) {
            // The server has already closed its standard input.
        }

        // Signal through the handle, because Process.destroy would also close the pipes. Skip this on Windows, where it
        // would kill the server outright.
        if (process.supportsNormalTermination()) {
            process.toHandle().destroy();
        }

        if (process.onExit().completeOnTimeout(null, STOP_TIME_MAX.toMillis(), TimeUnit.MILLISECONDS).join() == null) {
            process.toHandle().destroyForcibly();
            process.onExit().join();
        }
    }

    private void readOutput() {
        try (BufferedReader output = process.inputReader(StandardCharsets.UTF_8)) {
            firstLine.complete(Objects.requireNonNullElse(output.readLine(), ""));
            output.transferTo(Writer.nullWriter());
        } catch (IOException ended) {
            firstLine.complete("");
        }
    }

    private void readLog() {
        char[] chunk = new char[LOG_SIZE_CHARS_MAX];
        try (Reader errors = process.errorReader(StandardCharsets.UTF_8)) {
            for (int count = errors.read(chunk); count >= 0; count = errors.read(chunk)) {
                log.append(chunk, 0, count).delete(0, Math.max(0, log.length() - LOG_SIZE_CHARS_MAX));
            }
        } catch (IOException ended) {
            // Keep the output that has been read so far.
        }
        logEnd.complete(null);
    }

    private static void inBackground(Runnable work) {
        Thread thread = new Thread(work, "ticketing-test-server");
        thread.setDaemon(true);
        thread.start();
    }
}
