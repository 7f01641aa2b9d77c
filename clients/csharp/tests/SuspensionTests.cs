using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>Tests of leases with a wall clock that jumps, as it does when the machine wakes up.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    public sealed class SuspensionTests : BrokerFixture
    {
        private static readonly AcquireOptions Long = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(200));

        private volatile int sleptSeconds;

        [Test]
        public async Task ASuspensionMovesTheEndEarlierAndNothingMovesItLater()
        {
            await using Ticket ticket = await Start(ScriptedServer.GrantAll()).AcquireAsync("k", Long);
            sleptSeconds = 100;
            TimeSpan left = ticket.Remaining;
            Assert.That(left.TotalSeconds, Is.InRange(90, 101));
            sleptSeconds = -100;
            Assert.That(ticket.Remaining, Is.LessThanOrEqualTo(left));
        }

        [Test]
        public Task ASuspensionEndsTheLease()
        {
            Broker broker = Start(ScriptedServer.GrantAll());
            return Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("k", Long, async ticket =>
            {
                CancellationToken end = ticket.LeaseEnd;

                // The client must keep comparing the clocks. Once the shorter lease has ended, the first comparison is over.
                Ticket shorter = await broker.AcquireAsync("l", new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(100)));
                CancellationToken shorterEnd = shorter.LeaseEnd;
                sleptSeconds = 101;
                await ScriptedServer.Until(() => shorterEnd.IsCancellationRequested, "the end of the shorter lease");
                shorter.Abandon();

                sleptSeconds = 201;
                await ScriptedServer.Until(() => end.IsCancellationRequested, "the end of the lease");
            }));
        }

        [Test]
        public Task AReleaseIsTooLateIfASuspensionHasEndedTheLease()
        {
            Broker broker = Start(ScriptedServer.GrantAll());
            return Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("k", Long, _ =>
            {
                // Don't read the lease before the release, because a ticket remembers a suspension that it has seen.
                sleptSeconds = 201;
                return Task.CompletedTask;
            }));
        }

        [TestCase(false)]
        [TestCase(true)]
        public async Task HandleLostTokenIsCancelledWhenItIsReadAfterASuspension(bool isLong)
        {
            TimeSpan? holdMax = isLong ? TimeSpan.FromHours(1) : (TimeSpan?)null;
            var locks = new TicketingLockProvider(Start(ScriptedServer.GrantAll()), TimeSpan.FromSeconds(200), holdMax, logError: _ => { });
            await using IDistributedSynchronizationHandle handle = await locks.CreateLock("k").AcquireAsync();
            Assert.That(handle.HandleLostToken.IsCancellationRequested, Is.False);

            sleptSeconds = 201;
            Assert.That(handle.HandleLostToken.IsCancellationRequested);
        }

        [Test]
        public async Task ReadingLeaseEndAfterASuspensionCancelsItWithoutWaitingForCallbacks()
        {
            await using Ticket ticket = await Start(ScriptedServer.GrantAll()).AcquireAsync("k", Long);
            var read = new TaskCompletionSource<bool>();
            var callbackSawRead = new TaskCompletionSource<bool>();
            CancellationToken earlier = ticket.LeaseEnd;
            earlier.Register(() => callbackSawRead.SetResult(read.Task.Wait(TimeSpan.FromMinutes(1))));

            sleptSeconds = 201;
            CancellationToken later = ticket.LeaseEnd;
            bool isCancelled = later.IsCancellationRequested;
            read.SetResult(true);

            Assert.That(isCancelled);
            Assert.That(later, Is.EqualTo(earlier));
            Assert.That(await callbackSawRead.Task);
            ticket.Abandon();
        }

        [TestCase(false)]
        [TestCase(true)]
        public async Task ASuspensionAfterTheReleaseDoesNotCancelLeaseEnd(bool isReadBefore)
        {
            Ticket ticket = await Start(ScriptedServer.GrantAll()).AcquireAsync("k", Long);
            if (isReadBefore)
            {
                _ = ticket.LeaseEnd;
            }

            await ticket.ReleaseAsync();
            sleptSeconds = 201;
            Assert.That(ticket.LeaseEnd.IsCancellationRequested, Is.False);
        }

        [Test]
        public Task AGrantFromBeforeASuspensionIsNotHandedOut()
        {
            Broker broker = Start(request =>
            {
                sleptSeconds = 201;
                ScriptedServer.GrantAll()(request);
            });
            return Fails(ErrorCode.InsufficientLease, () => broker.AcquireAsync("k", Long).AsTask());
        }

        [Test]
        public async Task ALeaseThatEndsInTheListenerOrInItsQueueIsNotHandedOut()
        {
            var listener = new SlowListener();
            ScriptedServer server = Keep(new ScriptedServer(ScriptedServer.GrantAll()));
            Broker broker = Start(server, listener);
            Task[] calls = { broker.AcquireAsync("first", Long).AsTask(), broker.AcquireAsync("second", Long).AsTask() };
            server.Start();
            await ScriptedServer.Until(() => !listener.Calls.IsEmpty && server.Requests.Count(request => request.Op == 'A') == 2, "the grants");
            sleptSeconds = 201;
            listener.Over.SetResult(true);
            await Fails(ErrorCode.InsufficientLease, () => calls[0]);
            await Fails(ErrorCode.InsufficientLease, () => calls[1]);
            await ScriptedServer.Until(() => listener.Calls.Count >= 4, "the releases");
            Assert.That(listener.Calls, Is.EquivalentTo(new[] { "acquired first", "failed second", "released first", "released second" }));
        }

        private Broker Start(Action<Received> script) => Start(Serve(script), null);

        private Broker Start(ScriptedServer server, BrokerListener? listener) =>
            Connect(new BrokerOptions(server.Address)
            {
                WallClock = new WallClock(() => Clock.Now + TimeSpan.FromSeconds(sleptSeconds)),
                Listener = listener,
            });

        private sealed class SlowListener : BrokerListener
        {
            internal ConcurrentQueue<string> Calls { get; } = new ConcurrentQueue<string>();

            internal TaskCompletionSource<bool> Over { get; } = new TaskCompletionSource<bool>();

            public override void Acquired(IReadOnlyList<string> keys, TimeSpan waited)
            {
                Calls.Enqueue("acquired " + keys[0]);
                Over.Task.Wait();
            }

            public override void AcquireFailed(IReadOnlyList<string> keys, Exception error, TimeSpan waited) => Calls.Enqueue("failed " + keys[0]);

            public override void Released(IReadOnlyList<string> keys, ReleaseOutcome? outcome, TicketingException? error, TimeSpan held) =>
                Calls.Enqueue("released " + keys[0]);
        }
    }
}
