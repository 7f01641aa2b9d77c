using System;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Starts a broker's releases and withdrawals. Unlike acquires, any number of them may be pending.</summary>
    internal sealed class Releaser
    {
        private readonly Router router;
        private readonly PendingWork work;
        private readonly Events? events;
        private readonly BackgroundRetries backgroundRetries = new BackgroundRetries();

        internal Releaser(Router router, PendingWork work, Events? events)
        {
            this.router = router;
            this.work = work;
            this.events = events;
        }

        /// <summary>Whether any release or withdrawal is still being retried in the background.</summary>
        internal bool HasBackgroundRetries => !backgroundRetries.IsEmpty;

        /// <summary>
        /// Releases a lock. The task can fail with Closed, Rejected or ReleaseUnconfirmed. If an attempt with an unknown result
        /// may have freed the lock, <paramref name="repeated"/> is called before the outcome is returned.
        /// </summary>
        internal Task<ReleaseOutcome> Release(byte[][] keys, Grant grant, Action? repeated = null)
        {
            Task<ReleaseOutcome> release =
                Loop.Shared.Run(() => Run(keys, grant.Token, Clock.Now + Limits.ReleaseWindow, false, repeated));
            events?.Report(keys, grant, release);
            return release;
        }

        /// <summary>Starts a new release after a failed one, and stops the failed release's background retries.</summary>
        internal Task<ReleaseOutcome> ReleaseAgain(byte[][] keys, Grant grant, Action repeated)
        {
            backgroundRetries.Stop(keys);
            return Release(keys, grant, repeated);
        }

        /// <summary>Stops all background retries. Call this after closing the router.</summary>
        internal void Close() => backgroundRetries.StopAll();

        /// <summary>Releases a lock without reporting the outcome to a caller.</summary>
        internal void ReleaseInBackground(byte[][] keys, Grant grant) => IgnoreFailure(Release(keys, grant));

        /// <summary>Withdraws an acquire over the session that sent it, without retrying.</summary>
        internal void Withdraw(Request acquire, Session session)
        {
            work.Begin();
            session.Submit(new Withdrawal(acquire, session.Nonce, work.End));
        }

        /// <summary>
        /// Withdraws an acquire whose session has ended, using other sessions. Returns whether a server confirmed the withdrawal.
        /// Once <paramref name="abandoned"/> is cancelled, the withdrawal moves to the background within 5 s.
        /// </summary>
        internal async Task<bool> WithdrawLost(Request acquire, byte[] nonce, TimeSpan deadline, CancellationToken abandoned)
        {
            try
            {
                byte[][] keys = Protocol.WithdrawalKeys(nonce);
                return await Run(keys, acquire.Id, deadline, true, null, abandoned) == ReleaseOutcome.Released;
            }
            catch (TicketingException)
            {
                return false;
            }
        }

        /// <summary>Marks the task's exception as observed.</summary>
        internal static void IgnoreFailure(Task task) =>
            task.ContinueWith(done => _ = done.Exception, TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously);

        private async Task<ReleaseOutcome> Run(
            byte[][] keys, ulong token, TimeSpan deadline, bool isWithdrawal, Action? repeated, CancellationToken abandoned = default)
        {
            work.Begin();
            var release = new Release(router, keys, token, deadline, isWithdrawal);
            bool continuesInBackground = false;

            try
            {
                using (abandoned.Register(awaited => ((Release)awaited!).ExpireSoon(), release))
                {
                    await release.Repeat();
                }

                if (release.Outcome() is { } outcome)
                {
                    if (release.HasUnknownAttempt)
                    {
                        repeated?.Invoke();
                    }

                    return outcome;
                }

                continuesInBackground = true;
                _ = backgroundRetries.Continue(keys, release);
                throw new ReleaseUnconfirmedException();
            }
            finally
            {
                if (!continuesInBackground)
                {
                    release.Dispose();
                }

                work.End();
            }
        }
    }
}
