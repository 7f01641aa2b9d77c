using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// A one-shot timer that runs on <see cref="Loop.Shared"/>. While it is set, its action cannot be garbage-collected. An
    /// action that has just become due may still run after the alarm is rescheduled or disposed.
    /// </summary>
    internal sealed class Alarm : IDisposable, IComparable<Alarm>
    {
        private static long lastNumber;

        private readonly long number = Interlocked.Increment(ref lastNumber);
        private volatile bool isDisposed;

        internal Alarm(Action call)
        {
            Call = call;
        }

        internal Action Call { get; }

        /// <summary>When the alarm fires. Accessed only under the loop's lock.</summary>
        internal TimeSpan DueAt { get; set; }

        internal bool IsDisposed => isDisposed;

        public int CompareTo(Alarm? other) => DueAt != other!.DueAt ? DueAt.CompareTo(other.DueAt) : number.CompareTo(other.number);

        public void Dispose()
        {
            isDisposed = true;
            Loop.Shared.Schedule(this, null);
        }

        /// <summary>Schedules the action to run once after this delay, replacing any earlier schedule.</summary>
        internal void Set(TimeSpan time) => Loop.Shared.Schedule(this, Clock.Now + time);
    }
}
