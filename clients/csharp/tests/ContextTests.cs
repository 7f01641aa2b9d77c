using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Loggers and tracers read the current request from the context in which the listener runs.</summary>
    [TestFixture]
    public sealed class ContextTests : BrokerFixture
    {
        private static readonly AsyncLocal<string> Caller = new AsyncLocal<string>();

        [Test]
        public async Task AnEventHasTheContextOfItsOwnCallOrNone()
        {
            var times = new AcquireOptions(TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(1));
            var listener = new Recorder();
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Caller.Value = "opener";
            Broker broker = Connect(new BrokerOptions(server.Address) { Listener = listener });
            Caller.Value = "winner";
            Ticket ticket = await broker.AcquireAsync("k", times);
            Caller.Value = "releaser";
            await ticket.DisposeAsync();
            server.Script(request => request.Peer.Reply(request.Op == 'A' ? 'T' : request.Op, request.RequestId));
            Caller.Value = "loser";
            await Fails(ErrorCode.Timeout, () => broker.AcquireAsync("k", times).AsTask());
            await broker.CloseAsync();

            string[] expected = { "connected: ", "acquired: winner", "released: releaser", "failed: loser", "disconnected: " };
            await ScriptedServer.Until(() => listener.Seen.Distinct().Count() >= expected.Length, "all events");
            Assert.That(listener.Seen.Distinct(), Is.EquivalentTo(expected));
        }

        private sealed class Recorder : BrokerListener
        {
            internal ConcurrentQueue<string> Seen { get; } = new ConcurrentQueue<string>();

            public override void Connected(string address) => Record("connected");

            public override void Disconnected(string address, string reason) => Record("disconnected");

            public override void Acquired(IReadOnlyList<string> keys, TimeSpan waited) => Record("acquired");

            public override void AcquireFailed(IReadOnlyList<string> keys, Exception error, TimeSpan waited) => Record("failed");

            public override void Released(IReadOnlyList<string> keys, ReleaseOutcome? outcome, TicketingException? error, TimeSpan held) =>
                Record("released");

            private void Record(string name) => Seen.Enqueue($"{name}: {Caller.Value}");
        }
    }
}
