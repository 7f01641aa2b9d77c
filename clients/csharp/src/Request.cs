using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>How a request ended on its session.</summary>
    internal enum End
    {
        Answered,

        /// <summary>The server may have received it, but no answer will come.</summary>
        Lost,

        /// <summary>The server did not receive it, because no byte was written to the socket, or has withdrawn it.</summary>
        Unsent,
    }

    /// <summary>
    /// A request on one session: queued, sent, then done or lost. It counts as sent before its first byte is written to
    /// the socket.
    /// </summary>
    internal abstract class Request
    {
        private const int Queued = 0;
        private const int Sent = 1;
        private const int Done = 2;
        private const int Lost = 3;

        private int state = Queued;

        protected Request(char kind, byte[][] keys)
        {
            Kind = kind;
            Keys = keys;
        }

        internal char Kind { get; }

        internal byte[][] Keys { get; }

        internal bool IsAcquire => Kind == 'A' || Kind == 'S';

        /// <summary>Whether it withdraws an acquire. Only newer servers confirm that.</summary>
        internal virtual bool IsWithdrawal => false;

        /// <summary>Whether it withdraws itself.</summary>
        internal virtual bool IsProbe => false;

        /// <summary>Whether it tells when the next acquire was first sent, or the client's name. Nobody waits for its answer.</summary>
        internal virtual bool IsNote => false;

        /// <summary>When it was sent. Set before the state changes, like the id.</summary>
        internal TimeSpan SentAt { get; private set; }

        /// <summary>The <see cref="WallClock.Lead"/> when it was sent.</summary>
        internal TimeSpan WallLead { get; private set; }

        internal ulong Id { get; private set; }

        /// <summary>The server decided the answer after this time. <see cref="AnswerOrder"/> sets it.</summary>
        internal TimeSpan DecidedAfter { get; set; }

        /// <summary>The <see cref="WallClock.Lead"/> at <see cref="DecidedAfter"/>.</summary>
        internal TimeSpan DecidedWallLead { get; set; }

        internal bool IsQueued => Volatile.Read(ref state) == Queued;

        internal bool IsLost => Volatile.Read(ref state) == Lost;

        /// <summary>Encodes the request when it is sent. Returns the size of the frame.</summary>
        internal abstract int Frame(Span<byte> room, TimeSpan now);

        /// <summary>Makes the note that is sent directly before this request, if it needs one.</summary>
        internal virtual Request? MakeNote() => null;

        /// <summary>What a reply means for this request and for the choice of the next session.</summary>
        internal virtual Reply Interpret(Reply reply) => reply;

        /// <summary>Its session has ended without sending it.</summary>
        internal virtual void HandBack() => Finish(End.Unsent);

        /// <summary>Marks the request as sent. Returns false if it was cancelled.</summary>
        internal bool MarkSent(TimeSpan now, TimeSpan wallLead, ulong id)
        {
            WallLead = wallLead;
            SentAt = now;
            Id = id;
            return Interlocked.CompareExchange(ref state, Sent, Queued) == Queued;
        }

        /// <summary>
        /// Cancels a queued request. Returns false if it may have been sent. <see cref="Ended"/> is not called for a
        /// cancelled request.
        /// </summary>
        internal bool Cancel() => Interlocked.CompareExchange(ref state, Done, Queued) == Queued;

        internal void Finish(End end, Reply reply = default)
        {
            if (Interlocked.Exchange(ref state, end == End.Lost ? Lost : Done) < Done)
            {
                Ended(end, reply);
            }
        }

        /// <summary>Called once. The reply is set only if the request was answered.</summary>
        protected abstract void Ended(End end, Reply reply);
    }
}
