using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of work that awaits a task that nothing refers to, so that the work itself can be garbage-collected.</summary>
    [TestFixture]
    public sealed class EndlessWorkTests : BrokerFixture
    {
        private static readonly AcquireOptions Long = new AcquireOptions(TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(200));

        public enum Form
        {
            OneKey,
            KeySet,
            WrappedBroker,
            WrappedTicket,
        }

        [Test]
        public async Task ABlockKeepsItsLock([Values] Form form)
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            var begun = new TaskCompletionSource<(WeakReference, WeakReference)>(TaskCreationOptions.RunContinuationsAsynchronously);
            _ = Task.Run(() => Run(broker, form, held =>
            {
                Task endless = Task.Delay(Timeout.Infinite);
                begun.SetResult((new WeakReference(held), new WeakReference(endless)));
                return endless;
            }));

            (WeakReference ticket, WeakReference work) = await begun.Task.WaitAsync(TimeSpan.FromSeconds(60));
            await UntilCollected(work);

            // The broker's thread may still refer to the ticket of its latest acquire.
            await broker.WithLockAsync("other", Long, _ => Task.CompletedTask);
            GC.Collect();

            Assert.That(ticket.IsAlive, "the ticket was garbage-collected");
            Assert.That(server.Requests.Select(request => request.Token), Has.None.EqualTo(1));
        }

        [Test]
        public async Task AFailedBlockDoesNotLeakItsTicket([Values(Form.OneKey, Form.WrappedTicket)] Form form)
        {
            Broker broker = Connect(Serve(ScriptedServer.GrantAll()).Address);
            var ticket = new WeakReference(null);
            await Fails(ErrorCode.Timeout, () => Run(broker, form, held =>
            {
                ticket.Target = held;
                throw new LockTimeoutException();
            }));

            await broker.WithLockAsync("other", Long, _ => Task.CompletedTask);
            await UntilCollected(ticket);
        }

        private static Task Run(Broker broker, Form form, Func<ITicket, Task> work) => form switch
        {
            Form.OneKey => broker.WithLockAsync("k", Long, work),
            Form.KeySet => broker.WithLockSetAsync(new[] { "k", "l" }, Long, work),
            _ => ((IBroker)new BrokerWrapper(broker, form == Form.WrappedTicket)).WithLockAsync("k", Long, work),
        };

        private static Task UntilCollected(WeakReference reference) => ScriptedServer.Until(
            () =>
            {
                GC.Collect();
                return !reference.IsAlive;
            },
            "the garbage collection");

        private sealed class BrokerWrapper : IBroker
        {
            private readonly Broker broker;
            private readonly bool wrapsTickets;

            internal BrokerWrapper(Broker broker, bool wrapsTickets)
            {
                this.broker = broker;
                this.wrapsTickets = wrapsTickets;
            }

            public async ValueTask<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken)
            {
                ITicket ticket = await broker.AcquireSetAsync(keys, options, cancellationToken);
                return wrapsTickets ? new TicketWrapper(ticket) : ticket;
            }
        }

        private sealed class TicketWrapper : ITicket
        {
            private readonly ITicket ticket;

            internal TicketWrapper(ITicket ticket)
            {
                this.ticket = ticket;
            }

            public IReadOnlyList<string> Keys => ticket.Keys;

            public ulong Token => ticket.Token;

            public TimeSpan Remaining => ticket.Remaining;

            public CancellationToken LeaseEnd => ticket.LeaseEnd;

            public Task<ReleaseOutcome> ReleaseAsync() => ticket.ReleaseAsync();
        }
    }
}
