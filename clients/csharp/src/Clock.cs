using System;
using System.Diagnostics;

namespace Ticketing
{
    /// <summary>The monotonic clock.</summary>
    internal static class Clock
    {
        private static readonly double TicksPerTimestamp = (double)TimeSpan.TicksPerSecond / Stopwatch.Frequency;

        internal static TimeSpan Now => TimeSpan.FromTicks((long)(Stopwatch.GetTimestamp() * TicksPerTimestamp));
    }
}
