using System;

namespace Ticketing
{
    /// <summary>Withdraws an acquire over the session that sent it, without retrying.</summary>
    internal sealed class Withdrawal : Request
    {
        private readonly Request acquire;
        private readonly Action ended;

        internal Withdrawal(Request acquire, byte[] nonce, Action ended)
            : base(RequestKind.Release, Protocol.WithdrawalKeys(nonce))
        {
            this.acquire = acquire;
            this.ended = ended;
        }

        internal override bool IsWithdrawal => true;

        internal override int Frame(Span<byte> room, TimeSpan now) => Protocol.Release(room, Id, acquire.Id, Keys);

        protected override void Ended(End end, Reply reply) => ended();
    }

    /// <summary>
    /// A request that is sent only to get an answer: it withdraws its own id, which changes nothing. Grants that arrive after the
    /// answer must have been decided after the probe was sent.
    /// </summary>
    internal sealed class Probe : Request
    {
        internal Probe(byte[] nonce)
            : base(RequestKind.Release, Protocol.WithdrawalKeys(nonce))
        {
        }

        internal override bool IsWithdrawal => true;

        internal bool IsAnswered { get; private set; }

        /// <summary>Whether the server refused the probe, which ends the regular probes of its session.</summary>
        internal bool IsRefused { get; private set; }

        internal override int Frame(Span<byte> room, TimeSpan now) => Protocol.Release(room, Id, Id, Keys);

        protected override void Ended(End end, Reply reply)
        {
            IsRefused = end == End.Answered && reply.Op != ReplyOp.Released && !reply.IsUndecided;
            IsAnswered = true;
        }
    }
}
