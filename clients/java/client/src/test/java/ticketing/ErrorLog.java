package ticketing;

import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Collects the errors that the adapters log about one key. */
public final class ErrorLog implements AutoCloseable {
    private final Logger logger = Logger.getLogger("ticketing");
    private final BlockingQueue<String> messages = new LinkedBlockingQueue<>();
    private final Handler handler;

    public ErrorLog(String key) {
        handler = new Handler() {
            @Override
            public void publish(LogRecord entry) {
                if (entry.getLevel() == Level.SEVERE && entry.getMessage().contains(key)) {
                    messages.add(entry.getMessage());
                }
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        };
        logger.addHandler(handler);
    }

    /** Waits for an error. */
    public String next() throws InterruptedException {
        String message = messages.poll(30, TimeUnit.SECONDS);
        assertNotNull(message, "no error was logged");
        return message;
    }

    public boolean isEmpty() {
        return messages.isEmpty();
    }

    @Override
    public void close() {
        logger.removeHandler(handler);
    }
}
