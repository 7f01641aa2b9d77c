using System;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;

namespace Ticketing
{
    /// <summary>
    /// Wakes a single task that is waiting for any of several events. Wake-ups can be spurious, so the task must recheck its
    /// conditions. If the bell rings while nobody is waiting, the next wait returns immediately. Ringing never runs the task's
    /// continuation inline.
    /// </summary>
    internal sealed class Bell : IDisposable, IValueTaskSource
    {
        private ManualResetValueTaskSourceCore<bool> waiter;
        private Alarm? alarm;
        private bool isAwaited;
        private bool hasRung;

        internal Bell()
        {
            waiter.RunContinuationsAsynchronously = true;
        }

        public void Dispose() => alarm?.Dispose();

        void IValueTaskSource.GetResult(short token) => waiter.GetResult(token);

        ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => waiter.GetStatus(token);

        void IValueTaskSource.OnCompleted(
            Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            waiter.OnCompleted(continuation, state, token, flags);

        internal void Ring()
        {
            lock (this)
            {
                hasRung = !isAwaited;
                if (isAwaited)
                {
                    isAwaited = false;
                    waiter.SetResult(true);
                }
            }
        }

        internal CancellationTokenRegistration RingOn(CancellationToken token) =>
            token.Register(bell => ((Bell)bell!).Ring(), this);

        internal ValueTask Wait()
        {
            lock (this)
            {
                if (hasRung)
                {
                    hasRung = false;
                    return default;
                }

                isAwaited = true;
                waiter.Reset();
                return new ValueTask(this, waiter.Version);
            }
        }

        /// <summary>Waits until the bell rings or the time has passed.</summary>
        internal ValueTask Wait(TimeSpan time)
        {
            (alarm ??= new Alarm(Ring)).Set(time);
            return Wait();
        }
    }
}
