using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of fakes as a user writes them.</summary>
    [TestFixture]
    public sealed class FakeTests : BrokerFixture
    {
        [Test]
        public async Task TheSameCodeTakesARealBrokerAndAFake()
        {
            Assert.That(await Ship(Connect(Serve(ScriptedServer.GrantAll()).Address)), Is.EqualTo(1));
            var ticket = new FakeTicket();
            Assert.That(await Ship(new FakeBroker(() => ticket)), Is.EqualTo(7));
            Assert.That(ticket.IsReleased);
        }

        [Test]
        public async Task AFakeCanFailAndEndItsLease()
        {
            await Fails(ErrorCode.Timeout, () => Ship(new FakeBroker(() => throw new LockTimeoutException())));
            var late = new FakeTicket { LeaseEnd = new CancellationToken(true) };
            await Fails(ErrorCode.LeaseEnded, () => Ship(new FakeBroker(() => late)));
            Assert.That(late.IsReleased);
        }

        [Test]
        public async Task AWrapperReportsALateReleaseInsideTheWork()
        {
            Broker real = Connect(Serve(ScriptedServer.GrantAll()).Address);
            Ticket held = await real.AcquireAsync("order", new AcquireOptions(TimeSpan.FromSeconds(30), TimeSpan.FromSeconds(3)));
            IBroker wrapper = new FakeBroker(() => held);

            await Fails(ErrorCode.LeaseEnded, () => wrapper.WithLockAsync("order", Times, async ticket =>
            {
                await Task.Delay(ticket.Remaining + TimeSpan.FromMilliseconds(50));
                await ticket.ReleaseAsync();
            }));
        }

        [Test]
        public void TheWorksErrorWinsOverALossThatDisposingReports([Values] bool hasLeaseEnded)
        {
            IBroker broker = new FakeBroker(() => new LostTicket { LeaseEnd = new CancellationToken(hasLeaseEnded) });

            Assert.ThrowsAsync<FormatException>(() => broker.WithLockAsync("order", Times, _ => throw new FormatException()));
            Assert.ThrowsAsync<LeaseEndedException>(() => broker.WithLockAsync("order", Times, _ => Task.CompletedTask));
        }

        [Test]
        public void LeaseEndedNamesTheKeysOfAFake()
        {
            IBroker broker = new FakeBroker(() => new FakeTicket { LeaseEnd = new CancellationToken(true) });

            var error = Assert.ThrowsAsync<LeaseEndedException>(() => broker.WithLockSetAsync(["a", "b"], Times, _ => Task.CompletedTask));
            Assert.That(error!.Message, Does.Contain("may have held the keys \"a\", \"b\"; "));
        }

        private static Task<ulong> Ship(IBroker broker) => broker.WithLockAsync("order", Times, ticket => Task.FromResult(ticket.Token));

        private sealed class FakeBroker : IBroker
        {
            private readonly Func<ITicket> grant;

            internal FakeBroker(Func<ITicket> grant)
            {
                this.grant = grant;
            }

            public ValueTask<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken) =>
                ValueTask.FromResult(grant());
        }

        private sealed class LostTicket : FakeTicket, IAsyncDisposable
        {
            public ValueTask DisposeAsync() => ValueTask.FromException(new LeaseEndedException());
        }

        private class FakeTicket : ITicket
        {
            public IReadOnlyList<string> Keys => new[] { "order" };

            public ulong Token => 7;

            public TimeSpan Remaining => TimeSpan.FromSeconds(LeaseEnd.IsCancellationRequested ? 0 : 30);

            public CancellationToken LeaseEnd { get; set; }

            internal bool IsReleased { get; private set; }

            public Task<ReleaseOutcome> ReleaseAsync()
            {
                IsReleased = true;
                return Task.FromResult(ReleaseOutcome.Released);
            }
        }
    }
}
