package ticketing;

import java.nio.ByteBuffer;

/** Tells the server the client's name. A session treats it like a note, whose answer nobody waits for. */
final class NameRequest extends Request {
    private final String name;

    NameRequest(String name) {
        super(RequestKind.NOTE);
        this.name = name;
    }

    @Override
    void encode(ByteBuffer batch, long requestId, long now) {
        Frames.name(batch, requestId, name);
    }

    @Override
    protected void ended(End end, Reply reply) {
        // A server that does not know names refuses the request, which does no harm.
    }
}
