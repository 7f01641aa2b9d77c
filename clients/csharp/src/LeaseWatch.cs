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

        /// <summary>
        /// Until it stops, the alarm keeps the ticket from the garbage collector: work that has only the token needs
        /// it.
        /// </summary>
        internal LeaseWatch(Ticket ticket)
        {
            this.ticket = ticket;
            alarm = new Alarm(Look);
        }

        internal CancellationToken Token => end.Token;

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

        /// <summary>Cancelling the token runs the program's code, which may block. So it gets a thread of its own.</summary>
        private void Cancel()
        {
            try
            {
                OwnThread.Start("lease", end.Cancel);
            }
            catch (OutOfMemoryException)
            {
                // The system allows no more threads.
                ThreadPool.QueueUserWorkItem(_ => end.Cancel());
            }
        }

        /// <summary>Returns true once, when the lease has ended. Until then, it sets the alarm for the next look.</summary>
        private bool NoticeEnd()
        {
            lock (end)
            {
                if (isStopped)
                {
                    return false;
                }

                TimeSpan left = ticket.Remaining;
                if (left > TimeSpan.Zero)
                {
                    alarm.Set(left < Limits.LeaseCheckPause ? left : Limits.LeaseCheckPause);
                    return false;
                }

                Stop();
                return true;
            }
        }
    }
}
