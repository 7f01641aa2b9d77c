using System;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Long holds: the lease is renewed until the bound, and a lost hold never comes back.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class HoldTests : BrokerFixture
    {
        private static readonly AcquireOptions Short =
            new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(4)).WithHoldMax(TimeSpan.FromSeconds(600));

        private ScriptedServer server = null!;
        private volatile int sleptSeconds;
        private int renewalCount;

        [Test]
        public void ABoundWithAFractionOfASecondIsRefused() =>
            Assert.Throws<InvalidInputException>(() => Times.WithHoldMax(TimeSpan.FromSeconds(30.5)));

        [Test]
        public Task WorkOutlastsTheLeaseAndALaterRefusal() =>
            Start("GEG").WithLockAsync("k", Short, ticket => Task.Delay(TimeSpan.FromSeconds(4.5), ticket.LeaseEnd));

        [Test]
        public Task ClosingTheBrokerTellsTheWork()
        {
            Broker broker = Start("G");
            return Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("k", Short, async ticket =>
            {
                CancellationToken end = ticket.LeaseEnd;
                await broker.CloseAsync();
                await Task.Delay(ticket.Remaining);
                await ScriptedServer.Until(() => end.IsCancellationRequested, "the end of the hold");
            }));
        }

        [Test]
        public async Task AHoldThatASuspensionHasEndedIsNotRenewed()
        {
            await using Ticket ticket = await Start("G").AcquireAsync("k", Short);
            sleptSeconds = 5;
            Assert.That(ticket.Remaining, Is.EqualTo(TimeSpan.Zero));
            sleptSeconds = 0;
            await Task.Delay(TimeSpan.FromSeconds(2));
            Assert.That((ticket.Remaining, renewalCount), Is.EqualTo((TimeSpan.Zero, 1)));
        }

        [Test]
        [NonParallelizable]
        public async Task ACollectedTicketEndsItsHold()
        {
            Drop(Start("G"));
            await ScriptedServer.Until(
                () =>
                {
                    GC.Collect();
                    return server.Requests.Any(IsRelease);
                },
                "the release");
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        private static void Drop(Broker broker) => broker.AcquireAsync("k", Short).Wait();

        private static bool IsRelease(Received request) => request.Op == 'R' && request.Token == 41;

        /// <summary>The renewals get these answers in turn, and then the last one again.</summary>
        private Broker Start(string answers)
        {
            server = Serve(request =>
            {
                if (request.Op == 'A')
                {
                    request.Peer.Grant(request, 41);
                    return;
                }

                char op = request.Op == 'G' ? answers[Math.Min(Interlocked.Increment(ref renewalCount), answers.Length) - 1] : 'R';
                request.Peer.Reply(op, request.RequestId, op == 'E' ? new byte[] { 1 } : Array.Empty<byte>());
            });
            return Connect(new BrokerOptions(server.Address)
            {
                WallClock = new WallClock(() => Clock.Now + TimeSpan.FromSeconds(sleptSeconds)),
            });
        }
    }
}
