using System;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of servers and tasks that stand still. They mostly wait, so they run side by side.</summary>
    [TestFixture]
    [Parallelizable(ParallelScope.Children)]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    public sealed class OutageTests : BrokerFixture
    {
        [Test]
        public async Task ClosingEndsThoughTheListenerBlocks()
        {
            var listener = new BlockingListener();
            Broker broker = Connect(new BrokerOptions(Serve(ScriptedServer.GrantAll()).Address) { Listener = listener });
            await ScriptedServer.Until(() => listener.IsBlocked, "the event");
            Task close = broker.CloseAsync();
            Task first = await Task.WhenAny(close, Task.Delay(2 * Limits.Close));
            listener.Over.SetResult(true);
            Assert.That(first, Is.SameAs(close));
        }

        [Test]
        public async Task AWriterThatDiesIsReplaced()
        {
            int count = 0;
            var failsOnce = new WallClock(() =>
                Interlocked.Increment(ref count) == 1 ? throw new TimeZoneNotFoundException() : Clock.Now);
            Broker broker = Connect(new BrokerOptions(Serve(ScriptedServer.GrantAll()).Address) { WallClock = failsOnce });
            await using Ticket ticket = await broker.AcquireAsync("k", Times);
            Assert.That(ticket.Token, Is.EqualTo(1));
        }

        private sealed class BlockingListener : BrokerListener
        {
            private int count;

            internal TaskCompletionSource<bool> Over { get; } = new TaskCompletionSource<bool>();

            internal bool IsBlocked => Volatile.Read(ref count) > 0;

            public override void Connected(string address)
            {
                if (Interlocked.Increment(ref count) == 1)
                {
                    Over.Task.Wait();
                }
            }
        }
    }
}
