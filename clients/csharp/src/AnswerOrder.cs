using System;

namespace Ticketing
{
    /// <summary>
    /// Works out a lower bound for the start of a granted lease. The server answers a session's requests in the order in which it
    /// decides them. So if a request is answered before a grant, the lock was granted after that request was sent. The client only
    /// relies on this order once the server has confirmed a withdrawal.
    /// </summary>
    internal sealed class AnswerOrder
    {
        /// <summary>The replies that the server sends in the order of its decisions.</summary>
        private static readonly char[] OrderedReplies =
        {
            ReplyOp.Granted, ReplyOp.GrantedSet, ReplyOp.Released, ReplyOp.ReleasedSet, ReplyOp.NotHeld, ReplyOp.TimedOut,
        };

        private TimeSpan latest;
        private TimeSpan latestWallLead;
        private bool isKept;

        /// <summary>A lower bound for when the next grant on this session was decided, or zero if none is known.</summary>
        internal TimeSpan NextDecidedAfter => isKept ? latest : TimeSpan.Zero;

        /// <summary>
        /// Processes the session's next reply. Stores in the request the earliest time at which the server can have made its
        /// decision.
        /// </summary>
        internal void Take(Request request, Reply reply)
        {
            if (request.IsNote)
            {
                // The reply to a queue position hint or a client name may overtake an older grant, so it says nothing about the
                // order.
                return;
            }

            isKept |= request.IsWithdrawal && reply.Op == ReplyOp.Released;

            if (request.SentAt > latest && Array.IndexOf(OrderedReplies, reply.Op) >= 0)
            {
                latest = request.SentAt;
                latestWallLead = request.WallLead;
            }

            request.DecidedAfter = isKept ? latest : request.SentAt;
            request.DecidedWallLead = isKept ? latestWallLead : request.WallLead;
        }
    }
}
