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

        private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

        private ScriptedServer server = null!;
        private volatile int sleptSeconds;
        private int renewalCount;

        /// <summary>Runs on the server before it answers a renewal, and gets that renewal's number, counted from 1.</summary>
        private volatile Action<int> beforeAnswer = _ => { };

        [Test]
        public void ABoundWithAFractionOfASecondIsRefused() =>
            Assert.Throws<InvalidInputException>(() => Times.WithHoldMax(TimeSpan.FromSeconds(30.5)));

        [Test]
        public void ALongWaitKeepsTheBoundThatWasSetBeforeIt() => Assert.That(Short.WithWaitMax(Patience).HoldMax, Is.EqualTo(Short.HoldMax));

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
            ticket.Abandon();
        }

        [Test]
        public async Task ALateAnswerDoesNotReviveAHoldThatASuspensionHasEnded()
        {
            Ticket ticket = await Start("G").AcquireAsync("k", Short);
            var asleep = new TaskCompletionSource<TimeSpan>(TaskCreationOptions.RunContinuationsAsynchronously);
            beforeAnswer = _ =>
            {
                sleptSeconds = 5;
                asleep.TrySetResult(ticket.Remaining);
                sleptSeconds = 0;
            };

            Assert.That(await asleep.Task.WaitAsync(Patience), Is.EqualTo(TimeSpan.Zero));
            await Task.Delay(TimeSpan.FromSeconds(2));
            Assert.That((ticket.Remaining, renewalCount), Is.EqualTo((TimeSpan.Zero, 2)));
            ticket.Abandon();
        }

        [Test]
        public async Task ASuspensionDuringARenewalShortensTheRenewedLease()
        {
            Ticket ticket = await Start("G").AcquireAsync("k", Short);
            var atNextRenewal = new TaskCompletionSource<TimeSpan>(TaskCreationOptions.RunContinuationsAsynchronously);
            beforeAnswer = number =>
            {
                sleptSeconds = 1;
                if (number == 3)
                {
                    atNextRenewal.SetResult(ticket.Remaining);
                }
            };

            // Of the lease of 4 s, a third has passed since the second renewal began, and the suspension has taken 1 s.
            Assert.That((await atNextRenewal.Task.WaitAsync(Patience)).TotalSeconds, Is.LessThan(1.7));
            ticket.Abandon();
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
        private static void Drop(Broker broker) => broker.AcquireAsync("k", Short).AsTask().Wait();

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

                char op = 'R';
                if (request.Op == 'G')
                {
                    int number = Interlocked.Increment(ref renewalCount);
                    beforeAnswer(number);
                    op = answers[Math.Min(number, answers.Length) - 1];
                }

                request.Peer.Reply(op, request.RequestId, op == 'E' ? new byte[] { 1 } : Array.Empty<byte>());
            });
            return Connect(new BrokerOptions(server.Address)
            {
                WallClock = new WallClock(() => Clock.Now + TimeSpan.FromSeconds(sleptSeconds)),
            });
        }
    }
}
