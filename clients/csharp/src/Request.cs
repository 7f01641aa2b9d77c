using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>How a request ended on its session.</summary>
    internal enum End
    {
        Answered,

        /// <summary>The server may have received the request, but no answer will come.</summary>
        Lost,

        /// <summary>
        /// The request is safe to retry: either it was never written to the socket, or the server has confirmed its withdrawal.
        /// </summary>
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

        internal bool IsAcquire => Kind == RequestKind.Acquire || Kind == RequestKind.AcquireSet;

        /// <summary>Whether this request withdraws an acquire.</summary>
        internal virtual bool IsWithdrawal => false;

        /// <summary>
        /// Whether this request only carries a queue position hint or the client's name, so that nobody waits for its answer.
        /// </summary>
        internal virtual bool IsNote => false;

        /// <summary>
        /// When the request was sent. Like <see cref="Id"/>, this is set before other threads can see the request as sent.
        /// </summary>
        internal TimeSpan SentAt { get; private set; }

        /// <summary>The <see cref="WallClock.Lead"/> when the request was sent.</summary>
        internal TimeSpan WallLead { get; private set; }

        internal ulong Id { get; private set; }

        /// <summary>A lower bound for when the server decided its answer, set by <see cref="AnswerOrder"/>.</summary>
        internal TimeSpan DecidedAfter { get; set; }

        /// <summary>The <see cref="WallClock.Lead"/> at <see cref="DecidedAfter"/>.</summary>
        internal TimeSpan DecidedWallLead { get; set; }

        internal bool IsQueued => Volatile.Read(ref state) == Queued;

        internal bool IsLost => Volatile.Read(ref state) == Lost;

        /// <summary>Encodes the request when it is sent. Returns the size of the frame.</summary>
        internal abstract int Frame(Span<byte> room, TimeSpan now);

        /// <summary>
        /// Creates the note (a queue position hint) to send just before this request, or returns <c>null</c> if none is needed.
        /// </summary>
        internal virtual Request? MakeNote() => null;

        /// <summary>Lets a subclass translate a reply before the request and the router act on it.</summary>
        internal virtual Reply Interpret(Reply reply) => reply;

        /// <summary>Called when the session has ended without sending this request.</summary>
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

        /// <summary>Called once when the request ends. The reply is set only if the request was answered.</summary>
        protected abstract void Ended(End end, Reply reply);
    }
}
