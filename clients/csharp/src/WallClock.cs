using System;

namespace Ticketing
{
    /// <summary>
    /// Detects that the machine was suspended: the monotonic <see cref="Clock"/> may stop during a suspension, but the wall clock
    /// keeps running. The two are read in an order that keeps a delay between the readings from looking like a suspension.
    /// </summary>
    internal sealed class WallClock
    {
        internal static readonly WallClock System = new WallClock(() => TimeSpan.FromTicks(DateTime.UtcNow.Ticks));

        private readonly Func<TimeSpan> read;

        internal WallClock(Func<TimeSpan> read)
        {
            this.read = read;
        }

        /// <summary>
        /// Returns the wall clock's offset from the monotonic clock. <paramref name="now"/> must be a fresh reading of
        /// <see cref="Clock.Now"/>.
        /// </summary>
        internal TimeSpan Lead(TimeSpan now) => read() - now;

        /// <summary>
        /// Returns how much time the monotonic clock has missed since the given <see cref="Lead"/> was measured, ignoring small
        /// differences.
        /// </summary>
        internal TimeSpan MissedSince(TimeSpan lead)
        {
            TimeSpan missed = read() - Clock.Now - lead;
            return missed > Limits.ClockTolerance ? missed : TimeSpan.Zero;
        }
    }
}
