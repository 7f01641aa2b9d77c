package ticketing;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Queues the acquires that are waiting for a connection or a retry. Those that are due are sent in call order. */
final class Line {
    /** A queued acquire. {@code dueAt} is when to send it, in nanoseconds since {@link #origin}. */
    record Place(long dueAt, long number, Consumer<Connection> send) {}

    private final Timers timers;
    private final Supplier<Connection> current;
    private final long origin = System.nanoTime();
    private final AtomicLong lastNumber = new AtomicLong();

    // Guarded by this.
    private final TreeSet<Place> places =
            new TreeSet<>(Comparator.comparingLong(Place::dueAt).thenComparingLong(Place::number));
    private boolean sending;
    private Timers.Timer timer;
    private long timerAt;

    /** Whether any acquire is queued or is being sent from the queue. Written under this object's lock. */
    private volatile boolean occupied;

    /** {@code current} supplies the connection to send acquires on, or {@code null} if none is usable. */
    Line(Timers timers, Supplier<Connection> current) {
        this.timers = timers;
        this.current = current;
    }

    /** Returns the sequence number for a new acquire. */
    long nextNumber() {
        return lastNumber.incrementAndGet();
    }

    /** Returns the connection on which a new acquire can be sent at once, or {@code null} if it must {@link #join}. */
    Connection bypass() {
        return occupied ? null : current.get();
    }

    /** Queues a new acquire behind all the others. */
    synchronized Place join(long number, Consumer<Connection> send) {
        return add(new Place(places.isEmpty() ? now() : places.last().dueAt(), number, send));
    }

    /** Queues an acquire that is to be sent again after a pause. */
    synchronized Place rejoin(long number, long pauseNanos, Consumer<Connection> send) {
        return add(new Place(now() + pauseNanos, number, send));
    }

    synchronized void leave(Place place) {
        places.remove(place);
        occupied = sending || !places.isEmpty();
    }

    /** Sets the timer for the next acquire that is due. Call this whenever the connection for acquires changes. */
    synchronized void wake() {
        if (places.isEmpty() || current.get() == null) {
            return;
        }

        long dueAt = places.first().dueAt();
        if (timer != null) {
            if (timerAt <= dueAt) {
                return;
            }
            timer.cancel();
        }

        timerAt = dueAt;
        timer = timers.after(dueAt - now(), this::sendDue);
    }

    private Place add(Place place) {
        places.add(place);
        occupied = true;
        wake();
        return place;
    }

    /** Sends the acquires that are due, all on one connection to keep their order. Runs on the timer thread. */
    private void sendDue() {
        List<Place> due = new ArrayList<>();
        Connection connection;
        synchronized (this) {
            timer = null;
            sending = true;
            connection = current.get();

            long now = now();
            while (connection != null && !places.isEmpty() && places.first().dueAt() <= now) {
                due.add(places.pollFirst());
            }
        }

        try {
            due.sort(Comparator.comparingLong(Place::number));
            due.forEach(place -> place.send().accept(connection));
        } finally {
            synchronized (this) {
                sending = false;
                occupied = !places.isEmpty();
                wake();
            }
        }
    }

    private long now() {
        return System.nanoTime() - origin;
    }
}
