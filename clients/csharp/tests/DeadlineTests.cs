using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>If a call is cancelled just as its lock is granted, either the caller gets the ticket or the lock is released.</summary>
    [TestFixture]
    public sealed class DeadlineTests : BrokerFixture
    {
        private const ulong Token = 7;

        /// <summary>Where the grant is when the deadline passes.</summary>
        public enum Moment
        {
            OnItsWay,
            Received,
            HandedOver,
        }

        [Test]
        public async Task ADeadlineOnTheAcquireLosesNoTicket([Values] Moment moment)
        {
            using var deadline = new CancellationTokenSource();
            bool isGranted = false;
            void Reach(Moment reached)
            {
                if (reached == moment && Volatile.Read(ref isGranted))
                {
                    deadline.Cancel();
                }
            }

            ScriptedServer server = Serve(ScriptedServer.ConfirmReleases);
            Broker broker = Connect(new BrokerOptions(server.Address)
            {
                // The call reads the wall clock to check the lease of a grant that it has received.
                WallClock = new WallClock(() =>
                {
                    Reach(Moment.Received);
                    return Clock.Now;
                }),
                Listener = new AcquireListener(() => Reach(Moment.HandedOver)),
            });
            Task<Ticket> call = broker.AcquireAsync("k", Times, deadline.Token).AsTask();
            await ScriptedServer.Until(() => !server.Requests.IsEmpty, "the acquire");

            if (moment == Moment.OnItsWay)
            {
                deadline.Cancel();
                await ScriptedServer.Until(() => call.IsCompleted, "the end of the call");
            }

            Received acquire = server.Requests.First();
            Volatile.Write(ref isGranted, true);
            acquire.Peer.Grant(acquire, Token);

            if (moment == Moment.HandedOver)
            {
                Ticket ticket = await call;
                Assert.That(deadline.IsCancellationRequested);
                Assert.That(server.Requests, Has.Count.EqualTo(1));
                await ticket.DisposeAsync();
            }
            else
            {
                Assert.CatchAsync<OperationCanceledException>(() => call);
            }

            await ScriptedServer.Until(() => server.Requests.Any(request => request.Token == Token && !request.Withdraws(acquire)), "the release");
        }

        private sealed class AcquireListener(Action acquired) : BrokerListener
        {
            public override void Acquired(IReadOnlyList<string> keys, TimeSpan waited) => acquired();
        }
    }
}
