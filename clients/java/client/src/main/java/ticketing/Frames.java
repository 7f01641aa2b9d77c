package ticketing;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;

/** Encodes requests and decodes replies of the client protocol, version 3. */
final class Frames {
    static final int HEAD_SIZE = 3;

    private Frames() {}

    /** Appends {@code A} for one key or {@code S} for a set. The keys must be checked and ascending. */
    static void acquire(ByteBuffer batch, long requestId, int waitSeconds, int leaseSeconds, List<byte[]> keys) {
        RequestKind kind = keys.size() == 1 ? RequestKind.ACQUIRE : RequestKind.ACQUIRE_SET;
        int start = begin(batch, kind, requestId);
        batch.put((byte) waitSeconds).put((byte) leaseSeconds);
        finish(batch, start, keys);
    }

    /** Appends {@code R} for one key or {@code G} for a set. The keys must be checked and ascending. */
    static void release(ByteBuffer batch, long requestId, long token, List<byte[]> keys) {
        RequestKind kind = keys.size() == 1 ? RequestKind.RELEASE : RequestKind.RELEASE_SET;
        int start = begin(batch, kind, requestId);
        batch.putLong(token);
        finish(batch, start, keys);
    }

    /** Appends a note: an {@code R} whose key begins with a space. Both times are in microseconds. */
    static void note(ByteBuffer batch, long requestId, long first, long now) {
        int start = begin(batch, RequestKind.NOTE, requestId);
        batch.putLong(first).put((byte) ' ').putLong(now);
        end(batch, start);
    }

    /** Appends the client's name: an {@code R} with the token 1, whose key begins with a line feed. */
    static void name(ByteBuffer batch, long requestId, String name) {
        release(batch, requestId, 1, List.of(("\n" + name).getBytes(StandardCharsets.UTF_8)));
    }

    /** Returns the keys of an {@code R} that withdraws an acquire of the session with this nonce. */
    static List<byte[]> withdrawalKeys(byte[] nonce) {
        String key = "\0" + HexFormat.of().formatHex(nonce);
        return List.of(key.getBytes(StandardCharsets.US_ASCII));
    }

    /** Returns the keys of a {@code G} that restarts the lease of a grant: a marker and the grant's first key. */
    static List<byte[]> restartKeys(List<byte[]> granted) {
        return List.of(new byte[] {' '}, granted.get(0));
    }

    /** Returns the start of the frame. */
    private static int begin(ByteBuffer batch, RequestKind kind, long requestId) {
        int start = batch.position();
        batch.put(kind.opcode).putShort((short) 0).putLong(requestId);
        return start;
    }

    /** Appends the keys and sets the length of the body. */
    private static void finish(ByteBuffer batch, int start, List<byte[]> keys) {
        if (keys.size() == 1) {
            batch.put(keys.get(0));
        } else {
            batch.put((byte) keys.size());
            for (byte[] key : keys) {
                batch.put((byte) key.length).put(key);
            }
        }
        end(batch, start);
    }

    private static void end(ByteBuffer batch, int start) {
        batch.putShort(start + 1, (short) (batch.position() - start - HEAD_SIZE));
    }

    /**
     * Decodes the reply at the buffer's position and moves the position past it.
     *
     * @param voterCount the number of slots; 0 in single mode
     * @return {@code null} if the reply is incomplete; the position does not change then
     */
    static Reply decode(ByteBuffer bytes, int voterCount) throws ProtocolFault {
        if (!bytes.hasRemaining()) {
            return null;
        }
        int start = bytes.position();
        char op = (char) (bytes.get(start) & 0xff);
        int bodySize = bodySize(op);
        if (bodySize < 0) {
            throw ProtocolFault.inReply("unknown reply opcode " + (int) op);
        }
        if (op == 'L' && voterCount == 0) {
            throw ProtocolFault.inReply("leader announcement outside cluster mode");
        }
        if (bytes.remaining() < HEAD_SIZE) {
            return null;
        }
        if ((bytes.getShort(start + 1) & 0xffff) != bodySize) {
            throw ProtocolFault.inReply("reply body length does not match the opcode");
        }
        if (bytes.remaining() < HEAD_SIZE + bodySize) {
            return null;
        }
        bytes.position(start + HEAD_SIZE);
        return body(op, bytes, voterCount);
    }

    private static int bodySize(char op) {
        return switch (op) {
            case 'A', 'S' -> 16;
            case 'M', 'E' -> 9;
            case 'R', 'G', 'N', 'T', 'B', 'I' -> 8;
            case 'L' -> 1;
            default -> -1;
        };
    }

    private static Reply body(char op, ByteBuffer body, int voterCount) throws ProtocolFault {
        if (op == 'L') {
            return new Reply(op, 0, 0, slot(body, voterCount));
        }
        long requestId = body.getLong();
        if (requestId == 0) {
            throw ProtocolFault.inReply("request id of a reply is 0");
        }
        switch (op) {
            case 'A', 'S' -> {
                long token = body.getLong();
                if (token == 0) {
                    throw ProtocolFault.inReply("grant with token 0");
                }
                return new Reply(op, requestId, token, 0);
            }
            case 'M' -> {
                return new Reply(op, requestId, 0, slot(body, voterCount));
            }
            case 'E' -> {
                int code = body.get() & 0xff;
                if (code < 1 || code > Reply.CODE_MAX) {
                    throw ProtocolFault.inReply("unknown error code " + code);
                }
                return new Reply(op, requestId, 0, code);
            }
            default -> {
                return new Reply(op, requestId, 0, 0);
            }
        }
    }

    private static int slot(ByteBuffer body, int voterCount) throws ProtocolFault {
        int slot = body.get() & 0xff;
        if (slot != Reply.NO_SLOT && slot >= voterCount) {
            throw ProtocolFault.inReply("slot " + slot + " is outside the cluster");
        }
        return slot;
    }
}
