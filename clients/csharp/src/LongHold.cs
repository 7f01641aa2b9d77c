using System;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Renews a lock's lease until the hold reaches its <c>holdMax</c>. It doesn't keep the ticket from being garbage-collected,
    /// unless the program has read <see cref="Ticket.LeaseEnd"/>.
    /// </summary>
    internal sealed class LongHold
    {
        private readonly Router router;
        private readonly byte[][] renewalKeys;
        private readonly TimeSpan lease;
        private readonly Grant bound;
        private readonly Bell bell = new Bell();
        private readonly object gate = new object();

        /// <summary>
        /// The current lease, counted from the start of the last confirmed renewal. Callers don't see it until the first renewal
        /// is confirmed.
        /// </summary>
        private Grant term;

        /// <summary>
        /// The earliest end computed so far for the current lease, so that setting the wall clock back cannot extend it.
        /// <see cref="holdEnd"/> does the same for the whole hold.
        /// </summary>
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

        /// <summary>How much longer the lock can be relied on. Once this reaches zero, it stays zero.</summary>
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

        /// <summary>Whether the last confirmed renewal covers the hold up to its <c>holdMax</c>.</summary>
        internal bool ReachesHoldMax
        {
            get
            {
                lock (gate)
                {
                    return Earlier(termEnd, term.ValidBefore()) + Limits.ClockTolerance >= Earlier(holdEnd, bound.ValidBefore());
                }
            }
        }

        /// <summary>Makes this hold notify <paramref name="leaseWatch"/> as soon as the lock is lost.</summary>
        internal void Watch(LeaseWatch leaseWatch) => watch = leaseWatch;

        /// <summary>
        /// Sends the first renewal, and throws if the server doesn't allow long holds. A renewal is encoded as a release, so
        /// <see cref="ReleaseOutcome.Released"/> means that the lease was renewed. Returns <c>null</c> if no definite answer
        /// came.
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

        /// <summary>Stops renewing the lease, and ignores any answer that is still outstanding.</summary>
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
                return !isStopped && Remaining > TimeSpan.Zero && !ReachesHoldMax;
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

        /// <summary>Renews the lease once. Returns false if the hold has ended or was stopped.</summary>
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
                    termEnd = Earlier(termEnd, Clock.Now);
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

        /// <summary>
        /// Any renewal after the first. It is retried even after an error reply, because another node may accept it.
        /// </summary>
        private sealed class LaterRenewal : Release
        {
            private readonly LongHold hold;

            internal LaterRenewal(LongHold hold, TimeSpan deadline)
                : base(hold.router, hold.renewalKeys, hold.bound.Token, deadline, false)
            {
                this.hold = hold;
            }

            /// <summary>
            /// Whether the hold has ended, which can happen before the renewal's deadline if the machine was suspended.
            /// </summary>
            protected override bool IsObsolete => hold.Remaining == TimeSpan.Zero;

            protected override Reply Interpret(Reply reply) =>
                reply.Op == ReplyOp.Refused ? new Reply(ReplyOp.Refused, reply.RequestId, 0, Reply.CodeNotActive) : reply;
        }
    }
}
