using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// A thread that runs tasks and alarms, one at a time. A program may block every thread of .NET's pool, on which timers
    /// and asynchronous sockets depend too, and its locks must still be granted and renewed.
    /// </summary>
    /// <remarks>
    /// A task that begins in <see cref="Run{T}"/> comes back to this thread after each <c>await</c>. So it must not use
    /// <c>ConfigureAwait(false)</c>, <c>Task.Delay</c> or <c>CancelAfter</c>, which lead to the pool.
    /// </remarks>
    internal sealed class Loop : SynchronizationContext
    {
        /// <summary>Runs the calls and renewals of all brokers. So it never blocks, and never runs the program's code.</summary>
        internal static readonly Loop Shared = new Loop("loop");

        private readonly string name;
        private readonly object gate = new object();
        private readonly Queue<(SendOrPostCallback Call, object? State)> ready = new Queue<(SendOrPostCallback, object?)>();
        private readonly SortedSet<Alarm> alarms = new SortedSet<Alarm>();
        private readonly ManualResetEventSlim wake = new ManualResetEventSlim();
        private bool hasThread;
        private TimeSpan busyAt;

        /// <summary>The end of the thread's last sleep. A later alarm need not wake it.</summary>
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
        /// Begins a task on the calling thread, and continues it on this loop. The result may be handed to the program: a
        /// thread that blocks on it is woken directly, and no continuation of it runs on the loop.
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

        /// <summary>Replaces the time of an alarm. <c>null</c> turns it off.</summary>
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
                TaskStatus.Faulted => copy.TrySetException(task.Exception.InnerExceptions),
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

        /// <summary>Returns false if nothing is ready.</summary>
        private bool RunNext()
        {
            (SendOrPostCallback Call, object? State) next;
            lock (gate)
            {
                TimeSpan now = Clock.Now;
                while (alarms.Min is { } first && first.DueAt <= now)
                {
                    alarms.Remove(first);
                    ready.Enqueue((alarm => ((Alarm)alarm).Call(), first));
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

        /// <summary>Sleeps until something may be ready. Returns false if the thread ends, because it has long been idle.</summary>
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
