using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Reports to the program's listener. Its exceptions disturb no call.</summary>
    internal sealed class Events
    {
        private readonly BrokerListener listener;

        /// <summary>Reports acquires. A slow listener delays their callers, but no renewal.</summary>
        private readonly Loop loop = new Loop("events");

        internal Events(BrokerListener listener)
        {
            this.listener = listener;
        }

        internal void Connected(string address) => Report(() => listener.Connected(address));

        internal void Disconnected(string address, string reason) => Report(() => listener.Disconnected(address, reason));

        /// <summary>Reports how an acquire ends. Returns its result.</summary>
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
            // Each call is reported once, so the listener sees only the release of a lease that it has used up itself.
            ticket.RefuseIfLate();
            return ticket;
        });

        /// <summary>Reports how a release ends. Not on this thread, because it may hold the lock of the ticket.</summary>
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
            // Tasks that the listener begins must not come back to a loop.
            SynchronizationContext? context = SynchronizationContext.Current;
            SynchronizationContext.SetSynchronizationContext(null);
            try
            {
                call();
            }
            catch (Exception)
            {
                // A fault of the listener is not one of the lock.
            }
            finally
            {
                SynchronizationContext.SetSynchronizationContext(context);
            }
        }
    }
}
