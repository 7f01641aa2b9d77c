using System;
using System.Collections.Generic;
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
        private static readonly AcquireOptions Short = new AcquireOptions(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));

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
        public async Task ARefusedTokenIsReported()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            server.Token = "0123456789abcdef";
            Broker wrong = Connect(new BrokerOptions(server.Address).WithToken("another-token-16"));
            await Fails(ErrorCode.Unauthorized, () => wrong.ReadyAsync(TimeSpan.FromMilliseconds(300)));
            await Fails(ErrorCode.Unauthorized, () => wrong.AcquireAsync("k", Short));
            Broker right = Connect(new BrokerOptions(server.Address).WithToken(server.Token));
            await (await right.AcquireAsync("k", Times)).DisposeAsync();
        }

        [Test]
        public async Task ConnectsAsSoonAsTheServerRuns()
        {
            int port;
            using (var gone = new ScriptedServer(ScriptedServer.GrantAll()))
            {
                port = gone.Port;
            }

            Broker broker = Connect("127.0.0.1:" + port);
            var failure = Assert.ThrowsAsync<NotConnectedException>(() => broker.AcquireAsync("k", Short));
            Assert.That(failure!.Message, Does.Contain("127.0.0.1:" + port + ": ").And.Contain("refused"));
            Keep(new ScriptedServer(ScriptedServer.GrantAll(), port).Start());
            Assert.That((await broker.AcquireAsync("k", Times)).Token, Is.EqualTo(1));
        }

        [Test]
        public async Task RefusalsOfTheServerEndTheCall()
        {
            ScriptedServer server = Serve(request => request.Peer.Reply('T', request.RequestId));
            Broker broker = Connect(server.Address);
            await Fails(ErrorCode.Timeout, () => broker.AcquireAsync("k", Times));
            server.Script(request => request.Peer.Reply('B', request.RequestId));
            await Fails(ErrorCode.Busy, () => broker.AcquireAsync("k", Times));
            BusyException? busy = Assert.ThrowsAsync<BusyException>(() => broker.AcquireSetAsync(new[] { "a", "b" }, Times));
            Assert.That(busy!.Message, Does.EndWith("keys \"a\", \"b\""));
            server.Script(request => request.Peer.Reply('E', request.RequestId, 2));
            RejectedException? rejected = Assert.ThrowsAsync<RejectedException>(() => broker.AcquireAsync("k", Times));
            Assert.That(rejected!.RejectionCode, Is.EqualTo(2));
        }

        [Test]
        public async Task ALostAcquireIsWithdrawnAndSentAgain()
        {
            var losses = new Action<Received>[]
            {
                request => request.Peer.Close(),
                request => request.Peer.Reply('I', request.RequestId),
                request => request.Peer.Reply('R', 99),
            };
            foreach (Action<Received> lose in losses)
            {
                int count = 0;
                Action<Received> grant = ScriptedServer.GrantAll();
                ScriptedServer server = Serve(request => (Interlocked.Increment(ref count) == 1 ? lose : grant)(request));
                Broker broker = Connect(server.Address);
                Assert.That((await broker.AcquireAsync("k", Times)).Token, Is.EqualTo(1));
                Received[] requests = server.Requests.ToArray();
                Assert.That(string.Concat(requests.Select(request => request.Op)), Is.EqualTo("ARA"));
                Assert.That(requests[1].Withdraws(requests[0]));
            }
        }

        [Test]
        public async Task ALostAcquireIsIndeterminateIfTheServerIsOlder()
        {
            ScriptedServer server = Serve(request =>
            {
                if (request.Op == 'A')
                {
                    request.Peer.Close();
                }
                else
                {
                    request.Peer.Reply('N', request.RequestId);
                }
            });
            Broker broker = Connect(server.Address);
            await Fails(ErrorCode.Indeterminate, () => broker.AcquireAsync("k", Times));
            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("AR"));
        }

        [Test]
        public async Task NotActiveIsRetriedWithinTheWait()
        {
            int count = 0;
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer server = Serve(request =>
            {
                if (Interlocked.Increment(ref count) < 3)
                {
                    request.Peer.Reply('E', request.RequestId, Reply.CodeNotActive);
                }
                else
                {
                    grant(request);
                }
            });
            Broker broker = Connect(server.Address);
            Assert.That((await broker.AcquireAsync("k", Times)).Token, Is.EqualTo(1));
            server.Script(request => request.Peer.Reply('E', request.RequestId, Reply.CodeNoLeader));
            await Fails(ErrorCode.NoLeader, () => broker.AcquireAsync("k", Short));
        }

        [Test]
        public async Task RequestsGoToTheLeaderAfterMoved()
        {
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer[] servers = Enumerable.Range(0, 3)
                .Select(slot =>
                {
                    ScriptedServer server = Serve(request =>
                    {
                        if (slot == 2)
                        {
                            grant(request);
                        }
                        else
                        {
                            request.Peer.Reply('M', request.RequestId, 2);
                        }
                    });
                    server.Slot = (byte)slot;
                    server.Fingerprint = new byte[32];
                    return server;
                })
                .ToArray();
            var options = new BrokerOptions(servers.Select(server => server.Address).ToArray())
            {
                Fingerprint = new string('0', 64),
            };
            Broker broker = Connect(options);
            Ticket ticket = await broker.AcquireAsync("k", Times);
            Assert.That(ticket.Domain, Is.EqualTo(options.Fingerprint));
            await ticket.DisposeAsync();
            int toFollowers = servers[0].Requests.Count + servers[1].Requests.Count;
            for (int count = 0; count < 5; count++)
            {
                await (await broker.AcquireAsync("k", Times)).DisposeAsync();
            }

            Assert.That(servers[0].Requests.Count + servers[1].Requests.Count, Is.EqualTo(toFollowers));
        }

        [Test]
        public async Task ACancelledAcquireIsWithdrawnOnceAndMakesRoom()
        {
            ScriptedServer server = Serve(ScriptedServer.ConfirmReleases);
            Broker broker = Connect(new BrokerOptions(server.Address) { PendingCountMax = 1 });
            Received[] acquires = { await Cancelled(server, broker), await Cancelled(server, broker) };
            await broker.CloseAsync();
            Assert.That(server.Requests, Has.Count.EqualTo(4));
            foreach (Received acquire in acquires)
            {
                Received withdrawal = server.Requests.Single(request => request.Withdraws(acquire));
                Assert.That(withdrawal.Peer, Is.SameAs(acquire.Peer));
            }
        }

        [Test]
        public async Task AcquiresLeaveConnectionsThatFallSilent()
        {
            ScriptedServer server = Serve(request => { });
            Broker broker = Connect(server.Address);
            Received cancelled = await Cancelled(server, broker);
            var patient = new AcquireOptions(TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(30));
            Task<Ticket> waiting = broker.AcquireAsync("k", patient);
            await ScriptedServer.Until(() => server.Requests.Count(request => request.Op == 'A') == 2, "both acquires");
            Peer[] silent = server.Peers.ToArray();
            Action<Received> grant = ScriptedServer.GrantAll();
            server.Script(request =>
            {
                if (!silent.Contains(request.Peer))
                {
                    grant(request);
                }
            });
            Assert.That((await waiting).Token, Is.EqualTo(1));
            await ScriptedServer.Until(
                () => server.Requests.Any(request => request.Withdraws(cancelled) && !silent.Contains(request.Peer)),
                "the withdrawal of the cancelled acquire");
        }

        [Test]
        public async Task AGrantThatRacesWithTheCancelIsReleased()
        {
            Received? acquire = null;
            ScriptedServer server = Serve(request =>
            {
                if (acquire is null)
                {
                    acquire = request;
                    return;
                }

                if (request.Withdraws(acquire))
                {
                    acquire.Peer.Grant(acquire, 77);
                }

                request.Peer.Reply('R', request.RequestId);
            });
            Broker broker = Connect(server.Address);
            await Cancelled(server, broker);
            // Closing waits for the withdrawal, and then for the release.
            await broker.CloseAsync();
            Assert.That(server.Requests, Has.Count.EqualTo(3));
            Assert.That(server.Requests.Last().Token, Is.EqualTo(77));
        }

        [Test]
        public async Task AGrantWithTooLittleTimeLeftIsReleased()
        {
            ScriptedServer server = Serve(async request =>
            {
                if (request.Op == 'A')
                {
                    await Task.Delay(300);
                    request.Peer.Grant(request, 5);
                }
                else
                {
                    request.Peer.Reply('R', request.RequestId);
                }
            });
            Broker broker = Connect(server.Address);
            var times = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(0.8));
            await Fails(ErrorCode.InsufficientLease, () => broker.AcquireAsync("k", times));
            await ScriptedServer.Until(() => server.Requests.Any(r => r.Op == 'R' && r.Token == 5), "the release");
        }

        [Test]
        public async Task WorkLearnsTheEndOfItsLease()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            var brief = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(1));
            await Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("k", brief, async ticket =>
            {
                Assert.That(ticket.LeaseEnd.IsCancellationRequested, Is.False);
                Assert.CatchAsync<OperationCanceledException>(() => Task.Delay(TimeSpan.FromSeconds(10), ticket.LeaseEnd));
                await ScriptedServer.Until(() => ticket.Remaining == TimeSpan.Zero, "the end of the lease");
            }));
            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("AR"));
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
            await Fails(ErrorCode.Timeout, () => broker.AcquireAsync("k", Times));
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
        public async Task InvalidInputIsRejectedBeforeSending()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            await broker.ReadyAsync(TimeSpan.FromSeconds(5));
            foreach (string key in new[] { "", "a b", "a\n", "a\r", new string('k', 129), "\ud800" })
            {
                await Fails(ErrorCode.InvalidInput, () => broker.AcquireAsync(key, Times));
            }

            IEnumerable<string> many = Enumerable.Range(0, 17).Select(index => "k" + index);
            await Fails(ErrorCode.InvalidInput, () => broker.AcquireSetAsync(many, Times));
            await Fails(ErrorCode.InvalidInput, () => broker.AcquireSetAsync(Array.Empty<string>(), Times));
            TimeSpan lease = TimeSpan.FromSeconds(30);
            Refuses(() => new AcquireOptions(TimeSpan.FromSeconds(-1), lease));
            Refuses(() => new AcquireOptions(TimeSpan.FromSeconds(255.5), lease));
            Refuses(() => new AcquireOptions(TimeSpan.Zero, TimeSpan.Zero));
            Refuses(() => new AcquireOptions(TimeSpan.Zero, TimeSpan.FromSeconds(1.5)));
            Refuses(() => new AcquireOptions(TimeSpan.Zero, TimeSpan.FromSeconds(251)));
            Refuses(() => new AcquireOptions(TimeSpan.Zero, lease, lease));
            Assert.That(server.Requests, Is.Empty);
            Assert.That(new AcquireOptions(TimeSpan.FromSeconds(254.001), lease).WaitSeconds, Is.EqualTo(255));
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
        public async Task CloseEndsPendingAcquiresAndIsIdempotent()
        {
            ScriptedServer server = Serve(ScriptedServer.ConfirmReleases);
            Broker broker = Connect(server.Address);
            Task<Ticket> acquire = broker.AcquireAsync("k", Times);
            await ScriptedServer.Until(() => server.Requests.Count == 1, "the request");
            await broker.CloseAsync();
            await Fails(ErrorCode.Indeterminate, () => acquire);
            await broker.CloseAsync();
            await Fails(ErrorCode.Closed, () => broker.AcquireAsync("k", Times));
        }

        [Test]
        public void ABrokerCanBeDisposedWithoutAwait()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            ((IDisposable)broker).Dispose();
            Assert.ThrowsAsync<ClosedException>(() => broker.AcquireAsync("k", Times));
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

        [Test]
        public async Task ManyCallersShareOneBroker()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            ReleaseOutcome[] outcomes = await Task.WhenAll(Enumerable.Range(0, 500).Select(async index =>
                await (await broker.AcquireAsync("k" + index, Times)).ReleaseAsync()));
            Assert.That(outcomes, Is.All.EqualTo(ReleaseOutcome.Released));
        }

        private static async Task AcquireWithoutKeeping(Broker broker) => await Task.Run(() => broker.AcquireAsync("k", Times));

        /// <summary>Cancels an acquire after the server has received it, and returns it.</summary>
        private static async Task<Received> Cancelled(ScriptedServer server, Broker broker)
        {
            int count = server.Requests.Count(request => request.Op == 'A');
            using var cancel = new CancellationTokenSource();
            Task<Ticket> acquire = broker.AcquireAsync("k", Times, cancel.Token);
            await ScriptedServer.Until(() => server.Requests.Count(request => request.Op == 'A') > count, "the request");
            cancel.Cancel();
            Assert.CatchAsync<OperationCanceledException>(() => acquire);
            return server.Requests.Last(request => request.Op == 'A');
        }

        private static void Refuses(TestDelegate action) => Assert.Throws<InvalidInputException>(action);
    }
}
