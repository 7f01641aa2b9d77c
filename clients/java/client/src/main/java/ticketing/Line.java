package ticketing;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The acquires that wait for a connection or for the end of a pause. They are sent in the order of their calls. */
final class Line {
    /** A waiting call. It is due at so many nanoseconds after the origin. */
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

    /** Whether calls wait or are being sent. Written under this object's lock. */
    private volatile boolean occupied;

    /** {@code current} gives the connection for acquires, or {@code null}. */
    Line(Timers timers, Supplier<Connection> current) {
        this.timers = timers;
        this.current = current;
    }

    /** Numbers a call that begins. */
    long nextNumber() {
        return lastNumber.incrementAndGet();
    }

    /** The connection for a new call, or {@code null} if the call has to {@link #join}. */
    Connection bypass() {
        return occupied ? null : current.get();
    }

    /** Adds a new call behind all others. */
    synchronized Place join(long number, Consumer<Connection> send) {
        return add(new Place(places.isEmpty() ? now() : places.last().dueAt(), number, send));
    }

    /** Adds a call that is to be sent again after a pause. */
    synchronized Place rejoin(long number, long pauseNanos, Consumer<Connection> send) {
        return add(new Place(now() + pauseNanos, number, send));
    }

    synchronized void leave(Place place) {
        places.remove(place);
        occupied = sending || !places.isEmpty();
    }

    /** Sees to it that the next call is sent when it is due. To be called when the connection for acquires changes. */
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

    /** Only the timers' thread runs this. All calls take one connection, because two would not keep their order. */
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
