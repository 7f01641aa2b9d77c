using System;

namespace Ticketing
{
    /// <summary>A granted lock as the client knows it.</summary>
    internal readonly struct Grant
    {
        private readonly TimeSpan leaseEnd;
        private readonly WallClock wallClock;
        private readonly TimeSpan wallLead;

        /// <summary>The wall clock had that lead at the moment from which the lease counts.</summary>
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

        /// <summary>Whether work with this budget may begin, with that much of the lease left.</summary>
        internal static bool IsEnough(TimeSpan left, TimeSpan budget) => left > TimeSpan.Zero && left >= budget;

        /// <summary>The time from which the holder must not rely on the lock, by what the clocks show now.</summary>
        internal TimeSpan ValidBefore() => leaseEnd - wallClock.MissedSince(wallLead);

        /// <summary>The same grant, valid for a time from a moment that <see cref="Clock.Now"/> has just returned.</summary>
        internal Grant From(TimeSpan now, TimeSpan time) =>
            new Grant(Token, ReceivedAt, now + time, wallClock, wallClock.Lead(now));
    }
}
