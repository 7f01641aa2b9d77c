package ticketing;

import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.function.LongConsumer;

/**
 * What the answers on a connection tell about the time of a grant. The lease of a lock counts from the latest moment at
 * which it was certainly not granted yet.
 *
 * <p>The server sends the answers of a connection in the order in which it decided them. So if a request was answered
 * before a grant, the lock was granted after that request was sent. If no other answer proves enough, a probe asks the
 * server.
 *
 * <p>Guarded by the session's lock. The thread that reads replies also calls {@link #notGrantedAt} without it, because
 * no other thread changes what this returns.
 */
final class Evidence {
    private static final long PAUSE_NANOS = Limits.PROBE_PAUSE.toNanos();

    private final List<byte[]> withdrawalKeys;
    private final LongConsumer checkAfter;

    /** When the latest request was sent whose answer proves something about later grants. */
    private long provenAt = System.nanoTime();

    /** The {@link WallClock#lead} at that time. */
    private long provenWallLead;

    /** Servers that confirm withdrawals answer in the order of their decisions. */
    private boolean keepsOrder;

    /** The last probe, if it has no answer or was refused. */
    private Request probe;

    private volatile boolean awaitsProbe;

    /** Whether an acquire may be unanswered. */
    private boolean checks;

    /** {@code checkAfter} gets the nanoseconds after which {@link #check} must be called. */
    Evidence(List<byte[]> withdrawalKeys, LongConsumer checkAfter) {
        this.withdrawalKeys = withdrawalKeys;
        this.checkAfter = checkAfter;
    }

    void sent(Request request) {
        if (!checks && request.kind.acquires()) {
            checks = true;
            checkAfter.accept(PAUSE_NANOS);
        }
    }

    void answered(Request request, Reply reply) {
        if (reply.inOrder() && request.sentAt() - provenAt > 0) {
            provenAt = request.sentAt();
            provenWallLead = request.wallLead();
        }
        awaitsProbe &= request != probe;
        if (request.kind == RequestKind.WITHDRAWAL && reply.op() == 'R') {
            keepsOrder = true;
        }
        // A node that is not the leader now may lead again.
        if (request == probe && (reply.op() == 'R' || reply.undecided())) {
            probe = null;
        }
    }

    /** The latest known moment at which the server had not granted this acquire. */
    long notGrantedAt(Request acquire) {
        return keepsOrder && provenAt - acquire.sentAt() > 0 ? provenAt : acquire.sentAt();
    }

    /** The {@link WallClock#lead} at {@link #notGrantedAt}. */
    long wallLead(Request acquire) {
        return notGrantedAt(acquire) == acquire.sentAt() ? acquire.wallLead() : provenWallLead;
    }

    /** Whether the last probe has no answer yet. It needs no lock. */
    boolean awaitsProbe() {
        return awaitsProbe;
    }

    /** Returns a new probe, or {@code null} if the last one has no answer yet. */
    Request probe() {
        if (awaitsProbe) {
            return null;
        }
        awaitsProbe = true;
        probe = new Probe();
        return probe;
    }

    /** Returns a probe if one is due, otherwise {@code null}. The requests are in the order of sending. */
    Request check(Collection<Request> unanswered, long now) {
        for (Request request : unanswered) {
            if (request.kind.acquires()) {
                return check(request, now);
            }
        }
        checks = false;
        return null;
    }

    /** Least is known about the acquire that was sent first. */
    private Request check(Request first, long now) {
        long left = notGrantedAt(first) + PAUSE_NANOS - now;
        checkAfter.accept(left > 0 ? left : PAUSE_NANOS);
        return left > 0 || probe != null ? null : probe();
    }

    /** A withdrawal that names itself. It changes nothing. */
    private final class Probe extends Request {
        Probe() {
            super(RequestKind.WITHDRAWAL);
        }

        @Override
        void encode(ByteBuffer batch, long requestId, long now) {
            Frames.release(batch, requestId, requestId, withdrawalKeys);
        }

        @Override
        protected void ended(End end, Reply reply) {
            // The answer itself is the proof.
        }
    }
}
