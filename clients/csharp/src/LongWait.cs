using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Supervises a long wait, so that the call doesn't retry in vain for days. Fails the call if the client token is refused,
    /// and warns if no server queues the request. Also signals the end of the call, so that a pending withdrawal can shorten its
    /// deadline.
    /// </summary>
    internal sealed class LongWait : IDisposable
    {
        private readonly CancellationTokenSource ended = new CancellationTokenSource();
        private readonly Router router;
        private readonly Bell bell;
        private readonly Alarm alarm;
        private readonly WaitWarning warning;
        private readonly byte[] key;
        private readonly TimeSpan deadline;
        private readonly Func<TicketingException> cause;
        private volatile Request? current;
        private volatile bool isWithdrawing;
        private volatile bool isBusy;
        private volatile bool isRefused;

        /// <summary>When the call was last known to be in a server's queue, or when it began if it hasn't been queued yet.</summary>
        private long takenUntilTicks = Clock.Now.Ticks;

        /// <param name="router">Knows whether the token is refused.</param>
        /// <param name="bell">Wakes the call if the token is refused.</param>
        /// <param name="warning">Warns if the call stays out of the servers' queues for too long.</param>
        /// <param name="key">The call's first key.</param>
        /// <param name="deadline">The end of the wait.</param>
        internal LongWait(Router router, Bell bell, WaitWarning warning, byte[] key, TimeSpan deadline)
        {
            this.router = router;
            this.bell = bell;
            this.warning = warning;
            this.key = key;
            this.deadline = deadline;
            cause = () => router.Obstacle() ?? (isBusy ? (TicketingException)new BusyException() : new NoLeaderException());
            alarm = new Alarm(CheckToken);
            alarm.Set(Limits.TokenCheckPause);
        }

        /// <summary>Whether the last check found that the client token was refused and no connection was usable.</summary>
        internal bool IsRefused => isRefused;

        /// <summary>Cancelled when the call has ended.</summary>
        internal CancellationToken Ended => ended.Token;

        public void Dispose()
        {
            alarm.Dispose();
            ended.Cancel();
        }

        /// <summary>Records that the call is starting a new attempt.</summary>
        internal void Begin(Request request)
        {
            isWithdrawing = false;
            current = request;
        }

        /// <summary>
        /// Records a reply after which the call will retry, and warns if no server has queued the call for too long.
        /// </summary>
        internal void Answered(Request request, Reply reply, TimeSpan at)
        {
            isBusy = reply.Op == ReplyOp.Busy;
            Count(reply.Op == ReplyOp.TimedOut || at - request.SentAt >= Limits.Taken, at);
        }

        /// <summary>Records that the request's session has ended, so the request is about to be withdrawn.</summary>
        internal void Lost(Request request)
        {
            TimeSpan now = Clock.Now;
            Count(now - request.SentAt >= Limits.Taken, now);
            // Set this after Count(), so that a concurrent check doesn't mistake the time spent in the queue for an outage.
            isWithdrawing = true;
        }

        private void Count(bool wasTaken, TimeSpan endedAt)
        {
            if (wasTaken)
            {
                Volatile.Write(ref takenUntilTicks, endedAt.Ticks);
            }
            else
            {
                WarnIfDue();
            }
        }

        private void WarnIfDue()
        {
            TimeSpan now = Clock.Now;
            if (now < deadline && !ended.IsCancellationRequested)
            {
                warning.Consider(key, now - TimeSpan.FromTicks(Volatile.Read(ref takenUntilTicks)), cause);
            }
        }

        private void CheckToken()
        {
            isRefused = router.Refused && !router.AnyUsable;
            if (isRefused)
            {
                bell.Ring();
                return;
            }

            alarm.Set(Limits.TokenCheckPause);
            if (isWithdrawing || (current?.IsQueued == true && !router.AnyUsable))
            {
                WarnIfDue();
            }
        }
    }
}
