using System.Collections.Generic;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Rings many bells soon with one timer. Most calls have ended by then, and only the others pay for a timer of their own.
    /// </summary>
    internal static class BellRound
    {
        private static readonly object Gate = new object();
        private static readonly Timer Timer = NewTimer();
        private static List<Bell> bells = new List<Bell>();

        /// <summary>Rings the bell within <see cref="Limits.BellRound"/>, unless it is disposed before.</summary>
        internal static void Join(Bell bell)
        {
            lock (Gate)
            {
                bells.Add(bell);
                if (bells.Count == 1)
                {
                    Timer.Change(Limits.BellRound, Timeout.InfiniteTimeSpan);
                }
            }
        }

        private static void RingAll()
        {
            List<Bell> due;
            lock (Gate)
            {
                due = bells;
                bells = new List<Bell>(due.Count);
            }

            foreach (Bell bell in due)
            {
                if (!bell.IsDisposed)
                {
                    bell.Ring();
                }
            }
        }

        /// <summary>It must not keep the <c>AsyncLocal</c> values of the first caller for ever.</summary>
        private static Timer NewTimer()
        {
            using (ExecutionContext.IsFlowSuppressed() ? (AsyncFlowControl?)null : ExecutionContext.SuppressFlow())
            {
                return new Timer(state => RingAll(), null, Timeout.Infinite, Timeout.Infinite);
            }
        }
    }
}
