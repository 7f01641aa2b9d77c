using System;
using System.Linq;
using System.Runtime.ExceptionServices;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the client with a scripted server.</summary>
    [TestFixture]
    public sealed class BrokerTests : BrokerFixture
    {
        [Test]
        public async Task AcquiresAndReleasesOneKeyAndASet()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            Ticket ticket = await broker.AcquireAsync("order-1", Times);
            Assert.That(ticket.Token, Is.EqualTo(1));
            Assert.That(ticket.Keys, Is.EqualTo(new[] { "order-1" }));
            Assert.That(ticket.Domain, Is.EqualTo("single"));
            Assert.That(ticket.Remaining, Is.InRange(TimeSpan.FromSeconds(29), TimeSpan.FromSeconds(30)));
            Assert.That(await ticket.ReleaseAsync(), Is.EqualTo(ReleaseOutcome.Released));
            Assert.That(await ticket.ReleaseAsync(), Is.EqualTo(ReleaseOutcome.Released));
            await using (Ticket set = await broker.AcquireSetAsync(new[] { "b", "a", "b" }, Times))
            {
                Assert.That(set.Keys, Is.EqualTo(new[] { "a", "b" }));
            }

            await (await broker.AcquireSetAsync(new[] { "x", "x" }, Times)).DisposeAsync();
            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("ARSGAR"));
        }

        [Test]
        public async Task WorkThatTheLeaseEndStopsThrowsItsOwnExceptionUnlessItCatchesIt()
        {
            Broker broker = Connect(Serve(ScriptedServer.GrantAll()).Address);
            var brief = new AcquireOptions(TimeSpan.FromSeconds(30), TimeSpan.FromSeconds(3));
            static Task Work(Ticket ticket) => Task.Delay(TimeSpan.FromMinutes(1), ticket.LeaseEnd);
            Task uncaught = broker.WithLockAsync("k", brief, Work);
            await Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("l", brief, async ticket =>
            {
                try
                {
                    await Work(ticket);
                }
                catch (OperationCanceledException) when (ticket.LeaseEnd.IsCancellationRequested)
                {
                    // As in the README.
                }
            }));
            Assert.CatchAsync<OperationCanceledException>(() => uncaught);
        }

        [Test]
        public async Task WorkMayGoOnAfterItHasReleasedItsLock()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            var brief = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(1));
            await broker.WithLockAsync("k", brief, async ticket =>
            {
                await ticket.ReleaseAsync();
                await ScriptedServer.Until(() => ticket.Remaining == TimeSpan.Zero, "the end of the lease");
            });
            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("AR"));
        }

        [Test]
        public async Task WorkHoldsItsLocks()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            await broker.WithLockSetAsync(new[] { "a", "b" }, Times, ticket =>
            {
                Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("S"));
                return Task.CompletedTask;
            });
            Assert.ThrowsAsync<TimeZoneNotFoundException>(
                () => broker.WithLockAsync("k", Times, ticket => throw new TimeZoneNotFoundException()));
            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("SGAR"));
        }

        [Test]
        public async Task TheListenerGetsEveryEventAndDisturbsNone()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            var listener = new FaultyListener();
            Broker broker = Connect(new BrokerOptions(server.Address) { Listener = listener });
            Assert.That(await (await broker.AcquireAsync("k", Times)).ReleaseAsync(), Is.EqualTo(ReleaseOutcome.Released));
            server.Script(request => request.Peer.Reply('T', request.RequestId));
            await Fails(ErrorCode.Timeout, () => broker.AcquireAsync("k", Times).AsTask());
            await broker.CloseAsync();
            string[] expected =
            {
                "connected " + server.Address,
                "acquired k",
                "released k Released",
                "failed k Timeout",
                "disconnected " + server.Address,
            };
            await ScriptedServer.Until(() => !expected.Except(listener.Calls).Any(), "all events");
        }

        [Test]
        public async Task AGoodPairCancelsNothing()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            await broker.ReadyAsync(TimeSpan.FromSeconds(5));
            int count = 0;
            void Count(object? sender, FirstChanceExceptionEventArgs thrown) =>
                Interlocked.Add(ref count, thrown.Exception is OperationCanceledException ? 1 : 0);
            AppDomain.CurrentDomain.FirstChanceException += Count;
            await (await broker.AcquireAsync("k", Times)).ReleaseAsync();
            AppDomain.CurrentDomain.FirstChanceException -= Count;
            Assert.That(count, Is.Zero);
        }

        [Test]
        public void ANegativeWaitAndALeaseWithAFractionOfASecondAreRejected()
        {
            Refuses(() => new AcquireOptions(TimeSpan.FromSeconds(-1), TimeSpan.FromSeconds(30)));
            Refuses(() => new AcquireOptions(TimeSpan.Zero, TimeSpan.FromSeconds(1.5)));
        }

        [Test]
        public void InvalidBrokerOptionsAreRejected()
        {
            string fingerprint = new string('0', 64);
            Refuses(() => Broker.Connect(new BrokerOptions()));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:")));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:0")));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:1", "127.0.0.1:2")));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:1", "127.0.0.1:2") { Fingerprint = fingerprint }));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:1") { Fingerprint = "00" }));
            Refuses(() => Broker.Connect(new BrokerOptions("10.0.0.1:1")));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:1").WithToken("short")));
            Refuses(() => Broker.Connect(new BrokerOptions("127.0.0.1:1") { PendingCountMax = 0 }));
        }

        [Test]
        public void ABrokerCanBeDisposedWithoutAwait()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            ((IDisposable)broker).Dispose();
            Assert.ThrowsAsync<ClosedException>(() => broker.AcquireAsync("k", Times).AsTask());
        }

        [Test]
        public async Task AnAcquireMayBeAwaitedTwice()
        {
            ScriptedServer server = Keep(new ScriptedServer(ScriptedServer.GrantAll()));
            Broker broker = Connect(server.Address);
            ValueTask<Ticket> direct = broker.AcquireAsync("k", Times);
            ValueTask<ITicket> widened = ((IBroker)broker).AcquireSetAsync(["l", "m"], Times);
            server.Start();

            await using Ticket first = await direct;
            await using ITicket second = await widened;
            Assert.That(await direct, Is.SameAs(first));
            Assert.That(await widened, Is.SameAs(second));
        }

        [Test]
        public async Task WorkThatHasOnlyTheLeaseEndKeepsItsLock()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            CancellationToken leaseEnd = await Task.Run(async () => (await broker.AcquireAsync("k", Times)).LeaseEnd);
            await AcquireWithoutKeeping(broker);
            await ScriptedServer.Until(
                () =>
                {
                    GC.Collect();
                    GC.WaitForPendingFinalizers();
                    return server.Requests.Any(request => request.Op == 'R');
                },
                "the release of the other lock");
            // Closing waits for all releases that have begun.
            await broker.CloseAsync();
            Assert.That(server.Requests.Where(request => request.Op == 'R').Select(request => request.Token), Is.EqualTo(new[] { 2 }));
            Assert.That(leaseEnd.IsCancellationRequested, Is.False);
        }

        private static async Task AcquireWithoutKeeping(Broker broker) => await Task.Run(() => broker.AcquireAsync("k", Times).AsTask());

        private static void Refuses(TestDelegate action) => Assert.Throws<InvalidInputException>(action);
    }
}
