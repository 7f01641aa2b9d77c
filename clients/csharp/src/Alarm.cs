using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// A timer of <see cref="Loop.Shared"/>. While it is set, it keeps its action from the garbage collector. An action that
    /// has just become due may still run after the alarm was set again or disposed.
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

        /// <summary>Only the loop uses it, under its lock.</summary>
        internal TimeSpan DueAt { get; set; }

        internal bool IsDisposed => isDisposed;

        public int CompareTo(Alarm other) => DueAt != other.DueAt ? DueAt.CompareTo(other.DueAt) : number.CompareTo(other.number);

        public void Dispose()
        {
            isDisposed = true;
            Loop.Shared.Schedule(this, null);
        }

        /// <summary>Runs the action once after this time, instead of at the time that was set before.</summary>
        internal void Set(TimeSpan time) => Loop.Shared.Schedule(this, Clock.Now + time);
    }
}
