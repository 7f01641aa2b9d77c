using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading.Tasks;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>The warning about a long wait that no server takes. The conformance tests check it with its real times.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class WarningTests : BrokerFixture
    {
        private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
        private static readonly AcquireOptions Long = Times.WithWaitMax(Hour);

        private readonly ConcurrentQueue<string> lines = new ConcurrentQueue<string>();
        private ScriptedServer server = null!;

        [Test]
        public async Task EndlessWaitsOfDistributedLockShareOneWarning()
        {
            var locks = new TicketingLockProvider(Start(Hour, () => { }), TimeSpan.FromSeconds(30));
            var calls = Enumerable.Range(0, 3).Select(_ => locks.CreateLock("job\u001b").AcquireAsync().AsTask()).ToArray();
            await ScriptedServer.Until(() => !lines.IsEmpty, "the warning");
            await More('A', 10);
            server.Script(ScriptedServer.GrantAll());
            Array.ForEach(await Task.WhenAll(calls), handle => handle.Dispose());
            Assert.That(
                lines.Single(),
                Does.Match(@"^Ticketing: warning: still waiting for ""job\\u001b"", but no server has taken the request for \d+ s: ")
                    .And.EndsWith(new NoLeaderException().Message));
        }

        [Test]
        public async Task AWriterThatThrowsGetsTheNextWarningToo()
        {
            Task<Ticket> call = Start(TimeSpan.Zero, () => throw new InvalidOperationException()).AcquireAsync("k", Long).AsTask();
            await ScriptedServer.Until(() => lines.Count >= 2, "a second warning");
            await Grant(call);
        }

        [Test]
        public async Task AWriterThatBlocksHoldsUpNoRenewalOrGrantAndIsCalledOnce()
        {
            var end = new TaskCompletionSource<bool>();
            try
            {
                Broker broker = Start(TimeSpan.Zero, end.Task.Wait);
                Task<Ticket> call = broker.AcquireAsync("k", Long).AsTask();
                await ScriptedServer.Until(() => !lines.IsEmpty, "the warning");
                await broker.WithLockAsync("free", new AcquireOptions(Hour / 60, TimeSpan.FromSeconds(6)).WithHoldMax(Hour), _ => More('G', 1));
                await Grant(call);
                Assert.That(lines, Has.Count.EqualTo(1));
            }
            finally
            {
                end.SetResult(true);
            }
        }

        /// <summary>The server refuses every key but "free", and the broker warns at the first refusal.</summary>
        private Broker Start(TimeSpan pause, Action afterWriting)
        {
            server = Serve(request =>
            {
                if (request.Op == 'A' && request.Key != "free")
                {
                    request.Peer.Reply('E', request.RequestId, Reply.CodeNotActive);
                }
                else
                {
                    ScriptedServer.GrantAll()(request);
                }
            });
            var warning = new WaitWarning(TimeSpan.Zero, pause, line =>
            {
                lines.Enqueue(line);
                afterWriting();
            });
            return Connect(new BrokerOptions(server.Address) { WaitWarning = warning });
        }

        private Task More(char op, int count)
        {
            int seen = server.Requests.Count;
            return ScriptedServer.Until(() => server.Requests.Skip(seen).Count(request => request.Op == op) >= count, "further requests");
        }

        private async Task Grant(Task<Ticket> call)
        {
            server.Script(ScriptedServer.GrantAll());
            await ScriptedServer.Until(() => call.IsCompleted, "the grant");
            Assert.That(await (await call).ReleaseAsync(), Is.EqualTo(ReleaseOutcome.Released));
        }
    }
}
