using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Delivers events to the program's listener, and ignores any exception that the listener throws.</summary>
    internal sealed class Events
    {
        private readonly BrokerListener listener;

        /// <summary>A separate loop for reporting acquires, so that a slow listener delays acquires but not lease renewals.</summary>
        private readonly Loop loop = new Loop("events");

        internal Events(BrokerListener listener)
        {
            this.listener = listener;
        }

        internal void Connected(string address) => Report(() => listener.Connected(address));

        internal void Disconnected(string address, string reason) => Report(() => listener.Disconnected(address, reason));

        /// <summary>Waits for an acquire, reports its outcome to the listener, and passes that outcome on.</summary>
        internal Task<Ticket> Report(byte[][] keys, TimeSpan begin, Task<Ticket> acquire) => loop.Run(async () =>
        {
            IReadOnlyList<string> names = Keys.Names(keys);
            Ticket ticket;
            try
            {
                ticket = await acquire;
                ticket.RefuseIfLate();
            }
            catch (Exception error) when (error is TicketingException || error is OperationCanceledException)
            {
                Report(() => listener.AcquireFailed(names, error, Clock.Now - begin));
                throw;
            }

            Report(() => listener.Acquired(names, Clock.Now - begin));

            // The listener may have used up the lease. Each acquire is reported only once, so this failure gets no AcquireFailed
            // event.
            ticket.RefuseIfLate();
            return ticket;
        });

        /// <summary>
        /// Reports a release's outcome on the thread pool, because the calling thread may be holding the ticket's mutex.
        /// </summary>
        internal void Report(byte[][] keys, Grant grant, Task<ReleaseOutcome> release) =>
            release.ContinueWith(
                ended =>
                {
                    ReleaseOutcome? outcome = ended.IsFaulted ? (ReleaseOutcome?)null : ended.Result;
                    var error = ended.Exception?.InnerException as TicketingException;
                    Report(() => listener.Released(Keys.Names(keys), outcome, error, Clock.Now - grant.ReceivedAt));
                },
                TaskScheduler.Default);

        private static void Report(Action call)
        {
            // Clear the synchronization context, so that tasks started by the listener don't continue on this library's event
            // loops.
            SynchronizationContext? context = SynchronizationContext.Current;
            SynchronizationContext.SetSynchronizationContext(null);

            try
            {
                call();
            }
            catch (Exception)
            {
                // A failing listener must not affect the call or connection that it observes.
            }
            finally
            {
                SynchronizationContext.SetSynchronizationContext(context);
            }
        }
    }
}
