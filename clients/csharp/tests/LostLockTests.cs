using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>Blocks whose lock was lost. These tests replace standard error, so they run alone.</summary>
    [TestFixture]
    public sealed class LostLockTests : BrokerFixture
    {
        private const string Key = "lost-under-a-block";

        private static readonly AcquireOptions Short = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(2));

        [Test]
        public async Task AProgramOrAdapterThatReleasesTheLockItselfGetsNoErrorOrWarning()
        {
            string[] warnings = await Warnings("N", async broker =>
            {
                await broker.WithLockAsync(Key, Times, ticket => ticket.ReleaseAsync());
                await using Ticket released = await broker.AcquireAsync(Key, Short);
                await using Ticket abandoned = await broker.AcquireAsync(Key, Short);
                await ScriptedServer.Until(() => abandoned.Remaining == TimeSpan.Zero, "the end of the leases");
                await released.ReleaseAsync();
                abandoned.Abandon();

                var locks = new TicketingLockProvider(broker, TimeSpan.FromSeconds(30), logError: _ => { });
                await (await locks.CreateLock(Key).AcquireAsync()).DisposeAsync();
            });

            Assert.That(warnings, Is.Empty);
        }

        [TestCase("R")]
        [TestCase("")]
        public async Task DisposingThrowsAndWarnsOnceOfAnOverrunEvenIfTheReleaseSucceedsOrFails(string answers)
        {
            string[] warnings = await Warnings(answers, async broker =>
            {
                await using Ticket ticket = await broker.AcquireAsync(Key + "\t", Short);
                await ScriptedServer.Until(() => ticket.Remaining == TimeSpan.Zero, "the end of the lease");
                if (answers.Length == 0)
                {
                    await broker.CloseAsync();
                }

                Assert.That(
                    Assert.ThrowsAsync<LeaseEndedException>(() => ticket.DisposeAsync().AsTask())!.Message,
                    Is.EqualTo(
                        "the lease of 2 s ended before the work did, "
                        + $"so another client may have held the key \"{Key}\\u0009\"; ask for a longer lease"));
            });

            string expected = $"Ticketing: warning: the lock on \"{Key}\\u0009\" (fencing token 1) ended before the work did, "
                + "so another client may have held the key; ask for a longer lease";
            Assert.That(warnings, Is.EqualTo(new[] { expected }));
        }

        [Test]
        public async Task AWriterThatBlocksAndThenThrowsDisturbsNoCall()
        {
            await Warnings("NR", async broker =>
            {
                using var writer = new FaultyWriter();
                Console.SetError(writer);
                Task block = Fails(ErrorCode.LeaseEnded, () => EmptyBlock(broker));
                try
                {
                    await ScriptedServer.Until(() => writer.IsCalled, "the warning");
                    await Task.WhenAll(block, EmptyBlock(broker)).WaitAsync(TimeSpan.FromSeconds(10));
                }
                finally
                {
                    writer.End.SetResult(true);
                }
            });
        }

        private static async Task EmptyBlock(Broker broker)
        {
            await using Ticket ticket = await broker.AcquireAsync(Key + "\t", Times);
        }

        /// <summary>
        /// Returns the warnings that a program causes. <paramref name="answers"/> has the server's answers to the releases, of which
        /// the last one repeats.
        /// </summary>
        private async Task<string[]> Warnings(string answers, Func<Broker, Task> program)
        {
            int releases = 0;
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer server = Serve(request =>
            {
                if (request.Op == 'A' || request.Withdraws(request))
                {
                    grant(request);
                    return;
                }

                request.Peer.Reply(answers[Math.Min(Interlocked.Increment(ref releases), answers.Length) - 1], request.RequestId);
            });

            TextWriter original = Console.Error;
            using var errors = new StringWriter();
            Console.SetError(errors);
            try
            {
                await program(Connect(server.Address));
            }
            finally
            {
                Console.SetError(original);
            }

            Assert.That(releases, Is.AtLeast(answers.Length), "the client gave up before the last answer");
            return errors.ToString().Split(Environment.NewLine).Where(line => line.Contains(Key)).ToArray();
        }

        private sealed class FaultyWriter : StringWriter
        {
            private volatile bool isCalled;

            internal bool IsCalled => isCalled;

            internal TaskCompletionSource<bool> End { get; } = new TaskCompletionSource<bool>();

            public override void WriteLine(string? value)
            {
                isCalled = true;
                End.Task.Wait();
                throw new IOException("a faulty writer");
            }
        }
    }
}
