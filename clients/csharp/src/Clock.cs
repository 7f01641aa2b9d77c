using System;
using System.Diagnostics;

namespace Ticketing
{
    /// <summary>The monotonic clock.</summary>
    internal static class Clock
    {
        internal static TimeSpan Now => Stopwatch.GetElapsedTime(startingTimestamp: 0);
    }
}
