using System;
using System.Linq;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of brokers that the program drops without closing them.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    public sealed class DroppedBrokerTests : BrokerFixture
    {
        private static readonly AcquireOptions Long = new AcquireOptions(TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(200));

        private readonly FaultyListener listener = new FaultyListener();

        private bool IsClosed => listener.Calls.Count(call => call.StartsWith("disconnected")) >= 2;

        [Test]
        public async Task ItClosesAfterItsLastRelease([Values] bool dropsTheTicket, [Values] bool isHold)
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            _ = UseAndDrop(server, broker =>
            {
                Ticket ticket = broker.AcquireAsync("k", isHold ? Long.WithHoldMax(TimeSpan.FromHours(1)) : Long).Result;
                return dropsTheTicket ? null : ticket.ReleaseAsync();
            });
            await CollectUntil(() => IsClosed, "closing");
            await ScriptedServer.Until(() => listener.Calls.Contains("released k Released"), "the release");
        }

        [Test]
        public async Task AWaitingCallAndItsTicketKeepItOpen()
        {
            ScriptedServer server = Serve(ScriptedServer.ConfirmReleases);
            Task<Ticket> call = UseAndDrop(server, broker => broker.AcquireAsync("k", Long).AsTask());
            await CollectUntil(() => !server.Requests.IsEmpty, "the request");
            Received request = server.Requests.First();
            request.Peer.Grant(request, 1);
            Ticket ticket = await call;
            await Task.Run(Collect);
            Assert.That(await ticket.ReleaseAsync(), Is.EqualTo(ReleaseOutcome.Released));
        }

        [Test]
        [Parallelizable]
        public async Task AReleaseInTheBackgroundKeepsItOpen()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Task release = UseAndDrop(server, broker =>
            {
                Ticket ticket = broker.AcquireAsync("k", Long).Result;
                server.Script(request => request.Peer.Reply('E', request.RequestId, Reply.CodeNotActive));
                return ticket.ReleaseAsync();
            });
            await Fails(ErrorCode.ReleaseUnconfirmed, () => release);
            await Task.Delay(Limits.BackgroundRetryPause / 2);
            Collect();
            int count = server.Requests.Count;
            server.Script(ScriptedServer.ConfirmReleases);
            await ScriptedServer.Until(() => server.Requests.Count > count, "another attempt");
            await CollectUntil(() => IsClosed, "closing");
        }

        private static void Collect()
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        private static Task CollectUntil(Func<bool> condition, string what) => ScriptedServer.Until(
            () =>
            {
                Collect();
                return condition();
            },
            what);

        /// <summary>Uses a thread that ends, so that no stack keeps the broker.</summary>
        private T UseAndDrop<T>(ScriptedServer server, Func<Broker, T> use) =>
            OwnThread.Run("test", () => use(Broker.Connect(new BrokerOptions(server.Address) { Listener = listener }))).Result;
    }
}
