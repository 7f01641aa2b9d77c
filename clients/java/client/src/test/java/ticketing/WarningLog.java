package ticketing;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Collects the warnings about one key. It throws after each of them, which must not disturb the client. */
final class WarningLog extends Handler implements AutoCloseable {
    final List<String> messages = new CopyOnWriteArrayList<>();

    private final Logger logger = Logger.getLogger("ticketing");
    private final String key;

    WarningLog(String key) {
        this.key = key;
        logger.addHandler(this);
    }

    @Override
    public void publish(LogRecord entry) {
        if (entry.getLevel() == Level.WARNING && entry.getMessage().contains(key)) {
            messages.add(entry.getMessage());
            throw new IllegalStateException("a faulty log handler");
        }
    }

    @Override
    public void flush() {}

    @Override
    public void close() {
        logger.removeHandler(this);
    }
}
