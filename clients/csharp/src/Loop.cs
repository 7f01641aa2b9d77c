using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// A dedicated thread that runs continuations and alarms one at a time. It lets locks be acquired and renewed even if the
    /// program blocks the whole thread pool, which .NET's timers and asynchronous sockets depend on.
    /// </summary>
    /// <remarks>
    /// A task started by <see cref="Run{T}"/> resumes on this thread after each <c>await</c>. It must not use
    /// <c>ConfigureAwait(false)</c>, <c>Task.Delay</c> or <c>CancelAfter</c>, because they depend on the thread pool.
    /// </remarks>
    internal sealed class Loop : SynchronizationContext
    {
        /// <summary>The loop for all brokers' calls and renewals. Code on it must not block or call the program's code.</summary>
        internal static readonly Loop Shared = new Loop("loop");

        private readonly string name;
        private readonly object gate = new object();
        private readonly Queue<(SendOrPostCallback Call, object? State)> ready = new Queue<(SendOrPostCallback, object?)>();
        private readonly SortedSet<Alarm> alarms = new SortedSet<Alarm>();
        private readonly ManualResetEventSlim wake = new ManualResetEventSlim();
        private bool hasThread;
        private TimeSpan busyAt;

        /// <summary>
        /// When the thread's latest sleep is due to end. Setting an alarm for a later time doesn't have to wake the thread.
        /// </summary>
        private TimeSpan wakesAt;

        internal Loop(string name)
        {
            this.name = name;
        }

        public override void Post(SendOrPostCallback call, object? state)
        {
            lock (gate)
            {
                ready.Enqueue((call, state));
                Wake();
            }
        }

        /// <summary>
        /// Starts a task on the calling thread, and continues it on this loop. The returned task is safe to give to the program:
        /// blocking on it needs no pool thread, and the program's continuations don't run on the loop.
        /// </summary>
        internal Task<T> Run<T>(Func<Task<T>> begin)
        {
            SynchronizationContext? callers = Current;
            SetSynchronizationContext(this);

            try
            {
                Task<T> task = begin();
                return task.IsCompleted ? task : Detached(task);
            }
            finally
            {
                SetSynchronizationContext(callers);
            }
        }

        /// <inheritdoc cref="Run{T}"/>
        internal Task Run(Func<Task> begin) => Run(async () =>
        {
            await begin();
            return true;
        });

        /// <summary>Sets when an alarm fires, or cancels it if the time is <c>null</c>.</summary>
        internal void Schedule(Alarm alarm, TimeSpan? dueAt)
        {
            lock (gate)
            {
                alarms.Remove(alarm);
                if (dueAt is { } time && !alarm.IsDisposed)
                {
                    alarm.DueAt = time;
                    alarms.Add(alarm);
                    if (time < wakesAt || !hasThread)
                    {
                        Wake();
                    }
                }
            }
        }

        private static Task<T> Detached<T>(Task<T> task)
        {
            var copy = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
            task.GetAwaiter().UnsafeOnCompleted(() => _ = task.Status switch
            {
                TaskStatus.Faulted => copy.TrySetException(task.Exception!.InnerExceptions),
                TaskStatus.Canceled => copy.TrySetCanceled(new TaskCanceledException(task).CancellationToken),
                _ => copy.TrySetResult(task.Result),
            });
            return copy.Task;
        }

        private void Wake()
        {
            if (!hasThread)
            {
                OwnThread.Start(name, Serve);
                hasThread = true;
            }

            wake.Set();
        }

        private void Serve()
        {
            SetSynchronizationContext(this);
            while (RunNext() || Sleep())
            {
            }
        }

        /// <summary>Runs the next continuation or due alarm. Returns false if there is none.</summary>
        private bool RunNext()
        {
            (SendOrPostCallback Call, object? State) next;
            lock (gate)
            {
                TimeSpan now = Clock.Now;
                while (alarms.Min is { } first && first.DueAt <= now)
                {
                    alarms.Remove(first);
                    ready.Enqueue((alarm => ((Alarm)alarm!).Call(), first));
                }

                if (!ready.TryDequeue(out next))
                {
                    return false;
                }

                busyAt = now;
            }

            next.Call(next.State);
            return true;
        }

        /// <summary>
        /// Sleeps until there may be work. Returns false if the thread has been idle for so long that it should exit.
        /// </summary>
        private bool Sleep()
        {
            TimeSpan time;
            lock (gate)
            {
                if (ready.Count > 0)
                {
                    return true;
                }

                TimeSpan now = Clock.Now;
                if (alarms.Count == 0 && now - busyAt >= Limits.LoopIdle)
                {
                    hasThread = false;
                    return false;
                }

                wakesAt = alarms.Min is { } first && first.DueAt < now + Limits.LoopIdle ? first.DueAt : now + Limits.LoopIdle;
                time = wakesAt - now;
                wake.Reset();
            }

            wake.Wait(Math.Max(0, (int)Math.Ceiling(time.TotalMilliseconds)));
            return true;
        }
    }
}
