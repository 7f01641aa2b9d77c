using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of which address leads to which node of a cluster.</summary>
    [TestFixture]
    public sealed class ClusterTests : BrokerFixture
    {
        [Test]
        public async Task ATicketsDomainIsTheFingerprint()
        {
            await using Ticket ticket = await Connect(Start(0, 1, 2), new Log()).AcquireAsync("k", Times);
            Assert.That(ticket.Domain, Is.EqualTo(new string('0', 64)));
        }

        [Test]
        public async Task ASlotAtTwoAddressesIsRefusedAtOne()
        {
            var log = new Log();
            ScriptedServer[] nodes = Start(1, 1, 2);
            Broker broker = Connect(nodes, log);
            await ScriptedServer.Until(() => !log.Reasons.IsEmpty, "the refusal");
            Assert.That(log.Reasons.First(), Does.Contain(nodes[0].Address).And.Contain(nodes[1].Address).And.Contain("slot 1"));
            await (await broker.AcquireAsync("k", Times)).DisposeAsync();
        }

        [Test]
        public async Task ANewLeaderTakesOverTheCallsOfAFrozenOne()
        {
            var log = new Log();
            ScriptedServer[] nodes = Start(0, 1, 2);
            nodes[2].Script(request => { });
            // A busy client could read these answers after the announcement, and would take them for a sign of life.
            nodes[2].AnswersNames = false;
            nodes[2].AnswersNotes = false;
            Broker broker = Connect(nodes, log);
            await ScriptedServer.Until(() => log.Addresses.Count == 3, "all connections");
            Task<Ticket> call = broker.AcquireAsync("k", Times).AsTask();
            await ScriptedServer.Until(() => !nodes[2].Requests.IsEmpty, "the acquire");
            nodes[1].Script(ScriptedServer.GrantAll());
            nodes[1].Peers.First().Announce(1);
            await (await call).DisposeAsync();
            await ScriptedServer.Until(() => !log.Reasons.IsEmpty, "the event");
            // The rule for silence would have closed the idle connection to the third node too.
            Assert.That(log.Reasons.Single(), Does.Contain(nodes[2].Address + " went silent"));
        }

        /// <summary>Starts nodes with these slots, of which 2 leads.</summary>
        private ScriptedServer[] Start(params byte[] slots) =>
            Array.ConvertAll(slots, slot =>
            {
                ScriptedServer node =
                    Serve(slot == 2 ? ScriptedServer.GrantAll() : request => request.Peer.Reply('M', request.RequestId, 2));
                node.Slot = slot;
                node.Fingerprint = new byte[32];
                return node;
            });

        private Broker Connect(ScriptedServer[] nodes, Log log) =>
            Connect(new BrokerOptions(nodes.Select(node => node.Address).ToArray())
            {
                Fingerprint = new string('0', 64),
                Listener = log,
            });

        private sealed class Log : BrokerListener
        {
            internal ConcurrentQueue<string> Addresses { get; } = new ConcurrentQueue<string>();

            internal ConcurrentQueue<string> Reasons { get; } = new ConcurrentQueue<string>();

            public override void Connected(string address) => Addresses.Enqueue(address);

            public override void Disconnected(string address, string reason) => Reasons.Enqueue(reason);
        }
    }
}
