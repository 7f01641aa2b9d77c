using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Keeps a long wait from trying in vain for days: with a refused token, with a withdrawal that has no caller, or without
    /// anyone learning that no server takes it.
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

        /// <summary>When the call began, or when its last request that a server had taken was answered or lost.</summary>
        private long takenUntilTicks = Clock.Now.Ticks;

        /// <param name="router">Knows whether the token is refused.</param>
        /// <param name="bell">Wakes the call if it is.</param>
        /// <param name="warning">Is told for how long no server has taken the call.</param>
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

        /// <summary>Whether a check has found the token refused, and no connection usable.</summary>
        internal bool IsRefused => isRefused;

        /// <summary>Cancelled when the call has ended.</summary>
        internal CancellationToken Ended => ended.Token;

        public void Dispose()
        {
            alarm.Dispose();
            ended.Cancel();
        }

        /// <summary>The call makes its next request.</summary>
        internal void Begin(Request request)
        {
            isWithdrawing = false;
            current = request;
        }

        /// <summary>The request has an answer after which the call goes on.</summary>
        internal void Answered(Request request, Reply reply, TimeSpan at)
        {
            isBusy = reply.Op == 'B';
            Count(reply.Op == 'T' || at - request.SentAt >= Limits.Taken, at);
        }

        /// <summary>The request is lost, and about to be withdrawn.</summary>
        internal void Lost(Request request)
        {
            TimeSpan now = Clock.Now;
            Count(now - request.SentAt >= Limits.Taken, now);
            // Only now, so that a check on another thread does not count the time in the queue.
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
