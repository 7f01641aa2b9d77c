using System;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Keeps a lock until its bound by renewing its lease. It does not keep the ticket from the garbage collector, unless
    /// the program has asked for the end of the lease.
    /// </summary>
    internal sealed class LongHold
    {
        private readonly Router router;
        private readonly byte[][] renewalKeys;
        private readonly TimeSpan lease;
        private readonly Grant bound;
        private readonly Bell bell = new Bell();
        private readonly object gate = new object();

        /// <summary>The lease that the last confirmed renewal began. No caller sees it before the first.</summary>
        private Grant term;

        /// <summary>The earliest ends that were seen of the term and of the whole hold.</summary>
        private TimeSpan termEnd = TimeSpan.MaxValue;

        private TimeSpan holdEnd = TimeSpan.MaxValue;
        private TimeSpan begunAt = Clock.Now;
        private Release? renewal;
        private volatile bool isStopped;
        private volatile LeaseWatch? watch;

        internal LongHold(Router router, byte[][] keys, Grant grant, AcquireOptions options)
        {
            this.router = router;
            renewalKeys = Protocol.RenewalKeys(keys[0]);
            lease = TimeSpan.FromSeconds(options.LeaseSeconds);
            bound = grant.From(begunAt, options.HoldMax);
            term = grant.From(begunAt, lease);
        }

        /// <summary>At least zero. Once it is zero, it stays so.</summary>
        internal TimeSpan Remaining
        {
            get
            {
                lock (gate)
                {
                    termEnd = Earlier(termEnd, term.ValidBefore());
                    holdEnd = Earlier(holdEnd, bound.ValidBefore());
                    TimeSpan left = Earlier(termEnd, holdEnd) - Clock.Now;
                    return left > TimeSpan.Zero ? left : TimeSpan.Zero;
                }
            }
        }

        /// <summary>Lets the watch look at once if the hold is lost.</summary>
        internal void Watch(LeaseWatch leaseWatch) => watch = leaseWatch;

        /// <summary>
        /// Sends the first renewal, which shows whether the server allows long holds. The outcome is that of a release.
        /// </summary>
        internal Task<ReleaseOutcome?> Confirm() =>
            Run(new Release(router, renewalKeys, bound.Token, begunAt + Limits.ReleaseWindow, false));

        /// <summary>Renews the lease in the background, until the hold ends or stops.</summary>
        internal async Task Keep(PendingWork work, CancellationToken closing)
        {
            work.Begin();
            try
            {
                using (bell)
                using (closing.Register(Stop))
                {
                    do
                    {
                        await UntilDue();
                    }
                    while (IsNeeded() && await RenewAgain());
                }

                watch?.LookSoon();
            }
            finally
            {
                work.End();
            }
        }

        /// <summary>Renews the lease no more, and ignores later answers.</summary>
        internal void Stop()
        {
            lock (gate)
            {
                isStopped = true;
                renewal?.Stop();
            }

            bell.Ring();
        }

        private static TimeSpan Earlier(TimeSpan one, TimeSpan other) => one < other ? one : other;

        private bool IsNeeded()
        {
            lock (gate)
            {
                return !isStopped && Remaining > TimeSpan.Zero && termEnd + Limits.ClockTolerance < holdEnd;
            }
        }

        private async Task UntilDue()
        {
            TimeSpan due = begunAt + (lease / Limits.RenewalsPerLease);
            for (TimeSpan left = due - Clock.Now; left > TimeSpan.Zero && !isStopped; left = due - Clock.Now)
            {
                await bell.Wait(left);
            }
        }

        /// <summary>Returns whether the hold goes on.</summary>
        private async Task<bool> RenewAgain()
        {
            begunAt = Clock.Now;
            Grant next = bound.From(begunAt, lease);
            var request = new LaterRenewal(this, Clock.Now + Remaining);
            ReleaseOutcome? outcome = await Run(request);
            lock (gate)
            {
                if (isStopped || outcome is null || Remaining == TimeSpan.Zero)
                {
                    return false;
                }

                if (outcome == ReleaseOutcome.NotHeld)
                {
                    holdEnd = Earlier(holdEnd, Clock.Now);
                    return false;
                }

                term = next;
                termEnd = TimeSpan.MaxValue;
                return true;
            }
        }

        private async Task<ReleaseOutcome?> Run(Release request)
        {
            using (request)
            {
                lock (gate)
                {
                    if (isStopped)
                    {
                        return null;
                    }

                    renewal = request;
                }

                await request.Repeat();
                request.CancelUnsent();
                return request.Outcome();
            }
        }

        /// <summary>A renewal while the work goes on. No refusal ends it, because another node may accept it.</summary>
        private sealed class LaterRenewal : Release
        {
            private readonly LongHold hold;

            internal LaterRenewal(LongHold hold, TimeSpan deadline)
                : base(hold.router, hold.renewalKeys, hold.bound.Token, deadline, false)
            {
                this.hold = hold;
            }

            /// <summary>A suspension may end the hold before the deadline.</summary>
            protected override bool IsObsolete => hold.Remaining == TimeSpan.Zero;

            protected override Reply Interpret(Reply reply) =>
                reply.Op == 'E' ? new Reply('E', reply.RequestId, 0, Reply.CodeNotActive) : reply;
        }
    }
}
