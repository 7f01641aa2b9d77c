using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of releases with a scripted server.</summary>
    [TestFixture]
    public sealed class ReleaseTests : BrokerFixture
    {
        [Test]
        public async Task AReleaseIsRetriedAfterFailures()
        {
            int releases = 0;
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer server = Serve(request =>
            {
                if (request.Op == 'A')
                {
                    grant(request);
                    return;
                }

                switch (Interlocked.Increment(ref releases))
                {
                    case 1:
                        request.Peer.Close();
                        break;
                    case 2:
                        request.Peer.Reply('I', request.RequestId);
                        break;
                    default:
                        request.Peer.Reply('N', request.RequestId);
                        break;
                }
            });
            Broker broker = Connect(server.Address);
            Ticket? ticket = null;
            // The block reports no loss, because an earlier attempt may have freed the key.
            await broker.WithLockAsync("k", Times, held => Task.FromResult(ticket = held));
            Assert.That(await ticket!.ReleaseAsync(), Is.EqualTo(ReleaseOutcome.NotHeld));
            Assert.That((releases, ticket.WasReleaseRepeated), Is.EqualTo((3, true)));
        }

        [Test]
        public async Task ThousandsOfLocksAreReleasedAtOnce()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(new BrokerOptions(server.Address) { PendingCountMax = 3_000 });
            IEnumerable<string> keys = Enumerable.Range(0, 3_000).Select(index => "k" + index);
            Ticket[] tickets = await Task.WhenAll(keys.Select(key => broker.AcquireAsync(key, Times).AsTask()));
            ReleaseOutcome[] outcomes = await Task.WhenAll(tickets.Select(ticket => ticket.ReleaseAsync()));
            Assert.That(outcomes, Is.All.EqualTo(ReleaseOutcome.Released));
        }

        [Test]
        public async Task CodeAfterAReleaseMayBlock()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            Ticket ticket = await broker.AcquireAsync("k", Times).ConfigureAwait(false);
            await ticket.ReleaseAsync().ConfigureAwait(false);
            // The next calls use both connections. They need other threads than this one.
            for (int count = 0; count < 2; count++)
            {
                Assert.That(broker.AcquireAsync("k", Times).AsTask().Wait(TimeSpan.FromSeconds(5)));
            }
        }

        [Test]
        public async Task AGarbageCollectedTicketIsReleasedWithAWarning()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            Broker broker = Connect(server.Address);
            TextWriter original = Console.Error;
            using var errors = new StringWriter();
            Console.SetError(errors);
            try
            {
                await Task.Run(async () => await (await broker.AcquireAsync("kept", Times)).ReleaseAsync());
                await AcquireWithoutKeeping(broker);
                await ScriptedServer.Until(
                    () =>
                    {
                        GC.Collect();
                        return server.Requests.Any(request => request.Token == 2);
                    },
                    "the release");
                GC.WaitForPendingFinalizers();
            }
            finally
            {
                Console.SetError(original);
            }

            string[] warnings = errors.ToString().Split('\n');
            Assert.That(warnings.Single(line => line.Contains("[lost\\u001b]")), Does.Contain("keep the ticket"));
            Assert.That(warnings, Has.None.Contains("[kept]"));
        }

        private static async Task AcquireWithoutKeeping(Broker broker) =>
            await Task.Run(() => broker.AcquireAsync("lost\u001b", Times).AsTask());
    }
}
