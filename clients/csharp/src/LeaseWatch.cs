using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Cancels a token when a lease ends. It rechecks the clocks every second, because suspending the machine uses up lease time
    /// that a single timer would miss.
    /// </summary>
    internal sealed class LeaseWatch
    {
        /// <summary>
        /// A separate loop for starting the threads that cancel tokens. Starting a thread blocks briefly, so doing that on the
        /// shared loop would stall it when many leases end at once.
        /// </summary>
        private static readonly Loop Starter = new Loop("leases");

        private readonly CancellationTokenSource end = new CancellationTokenSource();
        private readonly Ticket ticket;
        private readonly Alarm alarm;
        private bool isStopped;
        private bool hasEnded;

        /// <summary>
        /// Creates the watch. While it is running, its alarm keeps the ticket from being garbage-collected, because the work may
        /// have kept only the cancellation token.
        /// </summary>
        internal LeaseWatch(Ticket ticket)
        {
            this.ticket = ticket;
            alarm = new Alarm(Look);
        }

        /// <summary>
        /// Returns the token, cancelling it first if the lease has ended. This check is needed because after a process pause, the
        /// work can resume before the alarm fires.
        /// </summary>
        internal CancellationToken CurrentToken()
        {
            if (!end.IsCancellationRequested && ticket.Remaining == TimeSpan.Zero && NoticeEnd())
            {
                if (!TryCancelOnOwnThread())
                {
                    RunCallbacks();
                }

                // A token counts as cancelled before its callbacks run, so this only waits for the thread to start.
                SpinWait.SpinUntil(() => end.IsCancellationRequested);
            }

            return end.Token;
        }

        /// <summary>
        /// Starts watching. Call this before the program can register callbacks, because if the lease has already ended, this
        /// method cancels the token on the calling thread.
        /// </summary>
        internal void Start()
        {
            if (NoticeEnd())
            {
                end.Cancel();
            }
        }

        internal void LookSoon() => alarm.Set(TimeSpan.Zero);

        /// <summary>Stops watching. If the end of the lease hasn't been noticed yet, the token will never be cancelled.</summary>
        internal void Stop()
        {
            lock (end)
            {
                isStopped = true;
                alarm.Dispose();
            }
        }

        private void Look()
        {
            if (NoticeEnd())
            {
                Starter.Post(_ => Cancel(), null);
            }
        }

        private void Cancel()
        {
            if (!TryCancelOnOwnThread())
            {
                ThreadPool.QueueUserWorkItem(_ => RunCallbacks());
            }
        }

        /// <summary>
        /// Cancels the token on a new thread, because the program's callbacks may block. Returns false if no thread can be
        /// started.
        /// </summary>
        private bool TryCancelOnOwnThread()
        {
            try
            {
                OwnThread.Start("lease", RunCallbacks);
                return true;
            }
            catch (OutOfMemoryException)
            {
                // The system allows no more threads.
                return false;
            }
        }

        /// <summary>
        /// Cancels the token, which runs all of the program's callbacks. Logs their exceptions, which would otherwise end the process.
        /// </summary>
        private void RunCallbacks()
        {
            try
            {
                end.Cancel();
            }
            catch (AggregateException failures)
            {
                Warn(failures);
            }
        }

        private void Warn(AggregateException failures)
        {
            try
            {
                string keys = Keys.Escaped(string.Join("\", \"", ticket.Keys));
                foreach (Exception failure in failures.Flatten().InnerExceptions)
                {
                    Console.Error.WriteLine($"Ticketing: warning: a callback for the end of the lease on \"{keys}\" threw {failure}");
                }
            }
            catch (Exception)
            {
                // A faulty writer must not end the process either.
            }
        }

        /// <summary>
        /// Returns whether the end of the lease has been detected, by this call or before the watch was stopped. Schedules the
        /// next check if the lease has time left and the watch is still running.
        /// </summary>
        private bool NoticeEnd()
        {
            lock (end)
            {
                if (isStopped)
                {
                    return hasEnded;
                }

                TimeSpan left = ticket.Remaining;
                if (left > TimeSpan.Zero)
                {
                    alarm.Set(left < Limits.LeaseCheckPause ? left : Limits.LeaseCheckPause);
                    return false;
                }

                hasEnded = true;
                Stop();
                return true;
            }
        }
    }
}
