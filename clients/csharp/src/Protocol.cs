using System;
using System.Buffers.Binary;
using System.IO;
using System.Text;

namespace Ticketing
{
    /// <summary>The server sent an invalid message, which ends the connection.</summary>
    internal sealed class ProtocolFault : IOException
    {
        internal ProtocolFault(string message)
            : base(message)
        {
        }

        internal static ProtocolFault InReply(string fault) => new ProtocolFault(
            $"the server broke the protocol: {fault}; use a client and a server of the same protocol version");
    }

    internal readonly struct Reply
    {
        internal const byte NoSlot = 255;
        internal const byte CodeBadKey = 1;
        internal const byte CodeBadLease = 2;
        internal const byte CodeNotActive = 3;
        internal const byte CodeNoLeader = 4;
        internal const byte CodeBadKeySet = 5;
        internal const byte CodeGroupMismatch = 6;
        internal const byte CodeBadToken = 7;
        internal const byte CodeMax = CodeBadToken;

        internal Reply(char op, ulong requestId, ulong token, byte detail)
        {
            Op = op;
            RequestId = requestId;
            Token = token;
            Detail = detail;
        }

        internal char Op { get; }

        /// <summary>The id of the request being answered, or 0 for a leader announcement.</summary>
        internal ulong RequestId { get; }

        /// <summary>The fencing token of a grant, or 0 for other replies.</summary>
        internal ulong Token { get; }

        /// <summary>
        /// The leader's slot in a Moved or Leader reply (<see cref="NoSlot"/> if unknown), the error code in a Refused reply, and
        /// otherwise 0.
        /// </summary>
        internal byte Detail { get; }

        internal bool IsGrant => Op == ReplyOp.Granted || Op == ReplyOp.GrantedSet;

        /// <summary>Whether the server did nothing because it isn't the leader, or isn't serving requests at the moment.</summary>
        internal bool IsNotLeader => Op == ReplyOp.Moved || (Op == ReplyOp.Refused && (Detail == CodeNotActive || Detail == CodeNoLeader));

        /// <summary>
        /// Whether the reply is Indeterminate or comes from a server that isn't an active leader, and so gives no definite
        /// result.
        /// </summary>
        internal bool IsUndecided => Op == ReplyOp.Indeterminate || IsNotLeader;

        /// <summary>Whether this reply is a valid answer to a request of the given <see cref="RequestKind"/>.</summary>
        internal bool Answers(char kind)
        {
            bool isAcquire = kind == RequestKind.Acquire || kind == RequestKind.AcquireSet;
            bool isSet = kind == RequestKind.AcquireSet || kind == RequestKind.ReleaseSet;

            return Op switch
            {
                ReplyOp.Granted => kind == RequestKind.Acquire,
                ReplyOp.GrantedSet => kind == RequestKind.AcquireSet,
                ReplyOp.Released => kind == RequestKind.Release,
                ReplyOp.ReleasedSet => kind == RequestKind.ReleaseSet,
                ReplyOp.NotHeld => !isAcquire,
                ReplyOp.TimedOut => isAcquire,
                ReplyOp.Busy => isAcquire,
                ReplyOp.Moved => true,
                ReplyOp.Indeterminate => true,
                ReplyOp.Refused => Detail switch
                {
                    CodeBadKey => true,
                    CodeBadLease => isAcquire,
                    CodeNotActive => true,
                    CodeNoLeader => true,
                    CodeBadKeySet => isSet,
                    CodeGroupMismatch => !isAcquire,
                    CodeBadToken => !isAcquire,
                    _ => false,
                },
                _ => false,
            };
        }
    }

    /// <summary>The client protocol, version 3: encodes requests and decodes replies. No I/O.</summary>
    /// <remarks>Each encoding method writes a frame to the start of <c>room</c>, and returns the frame's size in bytes.</remarks>
    internal static class Protocol
    {
        internal const int HeadSize = 3;

        /// <summary>The size of the largest request: releasing a full set of maximum-length keys.</summary>
        internal const int FrameSizeMax = HeadSize + ReleaseFixedSize + 1 + (Limits.SetKeyCountMax * (1 + Limits.KeySizeBytesMax));

        private const int AcquireFixedSize = 10;
        private const int ReleaseFixedSize = 16;

        /// <summary>
        /// The placeholder key of a queue position hint: a space, followed by 8 bytes that are overwritten in the frame with the
        /// current time.
        /// </summary>
        private static readonly byte[][] NoteKeys = { new byte[] { (byte)' ', 0, 0, 0, 0, 0, 0, 0, 0 } };

        internal static char AcquireKind(byte[][] keys) => keys.Length == 1 ? RequestKind.Acquire : RequestKind.AcquireSet;

        internal static char ReleaseKind(byte[][] keys) => keys.Length == 1 ? RequestKind.Release : RequestKind.ReleaseSet;

        /// <summary>Encodes an acquire for one key or a set. The keys must be valid and in ascending order.</summary>
        internal static int Acquire(Span<byte> room, ulong requestId, byte waitSeconds, byte leaseSeconds, byte[][] keys)
        {
            int size = WriteFrame(room, AcquireKind(keys), AcquireFixedSize, requestId, keys);
            room[HeadSize + 8] = waitSeconds;
            room[HeadSize + 9] = leaseSeconds;
            return size;
        }

        /// <summary>Encodes a release for one key or a set. The keys must be valid and in ascending order.</summary>
        internal static int Release(Span<byte> room, ulong requestId, ulong token, byte[][] keys)
        {
            int size = WriteFrame(room, ReleaseKind(keys), ReleaseFixedSize, requestId, keys);
            BinaryPrimitives.WriteUInt64BigEndian(room.Slice(HeadSize + 8), token);
            return size;
        }

        /// <summary>Encodes the client's name as a release with token 1, whose key is a line feed followed by the name.</summary>
        internal static int Name(Span<byte> room, ulong requestId, string name) =>
            Release(room, requestId, 1, new[] { Encoding.UTF8.GetBytes("\n" + name) });

        /// <summary>
        /// Encodes a note (a queue position hint) as a release whose key begins with a space. Both times are in microseconds.
        /// </summary>
        internal static int Note(Span<byte> room, ulong requestId, long first, long now)
        {
            int size = Release(room, requestId, (ulong)first, NoteKeys);
            BinaryPrimitives.WriteInt64BigEndian(room.Slice(size - sizeof(long)), now);
            return size;
        }

        /// <summary>
        /// Returns the special key that turns a release into a withdrawal. It contains the nonce of the session that sent the
        /// acquire. The release must carry the acquire's request id as its token.
        /// </summary>
        internal static byte[][] WithdrawalKeys(byte[] nonce) => [Encoding.ASCII.GetBytes("\0" + Convert.ToHexStringLower(nonce))];

        /// <summary>
        /// Returns the special key set that turns a release into a lease renewal: a space, and the lock's first key.
        /// </summary>
        internal static byte[][] RenewalKeys(byte[] key) => new[] { new[] { (byte)' ' }, key };

        /// <summary>
        /// Decodes the reply at the start of <paramref name="bytes"/>. Returns its size, 0 if it is incomplete.
        /// </summary>
        /// <param name="bytes">The received bytes that are not decoded yet.</param>
        /// <param name="voterCount">The number of nodes in the cluster, or 0 for a single server.</param>
        /// <param name="reply">The reply.</param>
        internal static int Decode(ReadOnlySpan<byte> bytes, int voterCount, out Reply reply)
        {
            reply = default;
            if (bytes.IsEmpty)
            {
                return 0;
            }

            char op = (char)bytes[0];
            int bodySize = BodySize(op);
            if (bodySize < 0)
            {
                throw ProtocolFault.InReply("unknown reply opcode");
            }

            if (op == ReplyOp.Leader && voterCount == 0)
            {
                throw ProtocolFault.InReply("leader announcement outside cluster mode");
            }

            if (bytes.Length < HeadSize)
            {
                return 0;
            }

            if (BinaryPrimitives.ReadUInt16BigEndian(bytes.Slice(1)) != bodySize)
            {
                throw ProtocolFault.InReply("reply body length does not match the opcode");
            }

            if (bytes.Length < HeadSize + bodySize)
            {
                return 0;
            }

            reply = Body(op, bytes.Slice(HeadSize, bodySize), voterCount);
            return HeadSize + bodySize;
        }

        private static int WriteFrame(Span<byte> frame, char kind, int fixedSize, ulong requestId, byte[][] keys)
        {
            bool single = keys.Length == 1;
            int bodySize = fixedSize + (single ? 0 : 1);
            foreach (byte[] key in keys)
            {
                bodySize += key.Length + (single ? 0 : 1);
            }

            frame[0] = (byte)kind;
            BinaryPrimitives.WriteUInt16BigEndian(frame.Slice(1), (ushort)bodySize);
            BinaryPrimitives.WriteUInt64BigEndian(frame.Slice(HeadSize), requestId);

            int offset = HeadSize + fixedSize;
            if (!single)
            {
                frame[offset++] = (byte)keys.Length;
            }

            foreach (byte[] key in keys)
            {
                if (!single)
                {
                    frame[offset++] = (byte)key.Length;
                }

                key.AsSpan().CopyTo(frame.Slice(offset));
                offset += key.Length;
            }

            return offset;
        }

        private static int BodySize(char op)
        {
            switch (op)
            {
                case ReplyOp.Granted:
                case ReplyOp.GrantedSet:
                    return 16;
                case ReplyOp.Moved:
                case ReplyOp.Refused:
                    return 9;
                case ReplyOp.Released:
                case ReplyOp.ReleasedSet:
                case ReplyOp.NotHeld:
                case ReplyOp.TimedOut:
                case ReplyOp.Busy:
                case ReplyOp.Indeterminate:
                    return 8;
                case ReplyOp.Leader:
                    return 1;
                default:
                    return -1;
            }
        }

        private static Reply Body(char op, ReadOnlySpan<byte> body, int voterCount)
        {
            if (op == ReplyOp.Leader)
            {
                return new Reply(op, 0, 0, Slot(body[0], voterCount));
            }

            ulong requestId = BinaryPrimitives.ReadUInt64BigEndian(body);
            if (requestId == 0)
            {
                throw ProtocolFault.InReply("request id of a reply is 0");
            }

            switch (op)
            {
                case ReplyOp.Granted:
                case ReplyOp.GrantedSet:
                    ulong token = BinaryPrimitives.ReadUInt64BigEndian(body.Slice(8));
                    return token != 0
                        ? new Reply(op, requestId, token, 0)
                        : throw ProtocolFault.InReply("token of a grant is 0");
                case ReplyOp.Moved:
                    return new Reply(op, requestId, 0, Slot(body[8], voterCount));
                case ReplyOp.Refused:
                    return body[8] >= 1 && body[8] <= Reply.CodeMax
                        ? new Reply(op, requestId, 0, body[8])
                        : throw ProtocolFault.InReply("unknown error code");
                default:
                    return new Reply(op, requestId, 0, 0);
            }
        }

        private static byte Slot(byte slot, int voterCount) =>
            slot == Reply.NoSlot || slot < voterCount ? slot : throw ProtocolFault.InReply("slot is outside the cluster");
    }
}
