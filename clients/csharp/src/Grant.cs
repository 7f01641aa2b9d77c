using System;

namespace Ticketing
{
    /// <summary>A granted lock as the client knows it.</summary>
    internal readonly struct Grant
    {
        private readonly TimeSpan leaseEnd;
        private readonly WallClock wallClock;
        private readonly TimeSpan wallLead;

        /// <summary>
        /// Creates a grant. <paramref name="wallLead"/> is the <see cref="WallClock.Lead"/> at the start of the lease.
        /// </summary>
        internal Grant(ulong token, TimeSpan receivedAt, TimeSpan leaseEnd, WallClock wallClock, TimeSpan wallLead)
        {
            Token = token;
            ReceivedAt = receivedAt;
            this.leaseEnd = leaseEnd;
            this.wallClock = wallClock;
            this.wallLead = wallLead;
        }

        internal ulong Token { get; }

        internal TimeSpan ReceivedAt { get; }

        /// <summary>Whether the lease has time left, and at least as much as the work's budget.</summary>
        internal static bool IsEnough(TimeSpan left, TimeSpan budget) => left > TimeSpan.Zero && left >= budget;

        /// <summary>
        /// Returns the end of the lease on the monotonic clock, moved earlier by any time that the machine spent suspended.
        /// </summary>
        internal TimeSpan ValidBefore() => leaseEnd - wallClock.MissedSince(wallLead);

        /// <summary>
        /// Returns a copy whose lease starts now and lasts for the given time. <paramref name="now"/> must be a fresh reading of
        /// <see cref="Clock.Now"/>.
        /// </summary>
        internal Grant From(TimeSpan now, TimeSpan time) =>
            new Grant(Token, ReceivedAt, now + time, wallClock, wallClock.Lead(now));
    }
}
