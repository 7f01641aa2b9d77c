package ticketing;

import java.nio.ByteBuffer;

/** Tells the server the client's name. The request's kind is {@code NOTE}, so the session awaits no answer. */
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
        // A server that doesn't support client names rejects the request, which does no harm.
    }
}
