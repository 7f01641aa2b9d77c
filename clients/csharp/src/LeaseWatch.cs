using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Cancels a token at the end of a lease. It looks again and again, because a suspension moves the end.
    /// </summary>
    internal sealed class LeaseWatch
    {
        /// <summary>Starting a thread waits for the scheduler, so many leases that end at once would hold up the shared loop.</summary>
        private static readonly Loop Starter = new Loop("leases");

        private readonly CancellationTokenSource end = new CancellationTokenSource();
        private readonly Ticket ticket;
        private readonly Alarm alarm;
        private bool isStopped;
        private bool hasEnded;

        /// <summary>
        /// Until it stops, the alarm keeps the ticket from the garbage collector: work that has only the token needs
        /// it.
        /// </summary>
        internal LeaseWatch(Ticket ticket)
        {
            this.ticket = ticket;
            alarm = new Alarm(Look);
        }

        /// <summary>
        /// Returns the token, which is cancelled by then if the lease has ended. After a pause, the work can resume before the alarm fires.
        /// </summary>
        internal CancellationToken CurrentToken()
        {
            if (!end.IsCancellationRequested && ticket.Remaining == TimeSpan.Zero && NoticeEnd())
            {
                if (!TryCancelOnOwnThread())
                {
                    end.Cancel();
                }

                // A token counts as cancelled before its callbacks run, so this only waits for the thread to start.
                SpinWait.SpinUntil(() => end.IsCancellationRequested);
            }

            return end.Token;
        }

        /// <summary>To be called before the program gets the token.</summary>
        internal void Start()
        {
            if (NoticeEnd())
            {
                end.Cancel();
            }
        }

        internal void LookSoon() => alarm.Set(TimeSpan.Zero);

        /// <summary>The token is not cancelled after this.</summary>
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
                ThreadPool.QueueUserWorkItem(_ => end.Cancel());
            }
        }

        /// <summary>Cancelling the token runs the program's code, which may block. So it gets a thread of its own.</summary>
        private bool TryCancelOnOwnThread()
        {
            try
            {
                OwnThread.Start("lease", end.Cancel);
                return true;
            }
            catch (OutOfMemoryException)
            {
                // The system allows no more threads.
                return false;
            }
        }

        /// <summary>Returns whether the lease has ended while it was watched. Until then, it sets the alarm for the next look.</summary>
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
