using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the blocks that return their work's result, and of which overload each kind of work gets.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class WorkResultTests : BrokerFixture
    {
        private static readonly TimeSpan StepTime = TimeSpan.FromMilliseconds(100);

        private readonly ScriptedServer server;
        private readonly Broker broker;
        private int lockedStepCount;

        public WorkResultTests()
        {
            server = Serve(ScriptedServer.GrantAll());
            broker = Connect(server.Address);
        }

        [Test]
        public async Task EveryFormReturnsTheResult()
        {
            IBroker face = broker;

            Assert.That(await broker.WithLockAsync("k", Times, async ticket => await Step(ticket)), Is.EqualTo(1));
            Assert.That(await broker.WithLockSetAsync(["k", "l"], Times, ticket => Step(ticket)), Is.EqualTo(2));
            Assert.That(await face.WithLockAsync("k", Times, Step), Is.EqualTo(3));
            Assert.That(await face.WithLockSetAsync(["k", "l"], Times, Step), Is.EqualTo(4));
            Assert.That(lockedStepCount, Is.EqualTo(4));
        }

        [Test]
        public async Task EveryKindOfTaskFinishesUnderTheLock()
        {
            Func<Task>[] blocks =
            [
                () => broker.WithLockAsync("k", Times, PlainStep),
                () => broker.WithLockAsync("k", Times, async ticket => await PlainStep(ticket)),
                () => broker.WithLockAsync("k", Times, async ticket => await new ValueTask<ulong>(Step(ticket))),
                () => broker.WithLockAsync("k", Times, ticket => Task.Factory.StartNew(() => PlainStep(ticket))),
                () => broker.WithLockAsync("k", Times, async ticket => PlainStep(ticket)),
                () => broker.WithLockAsync("k", Times, async ticket => Step(ticket)),
                () => broker.WithLockAsync("k", Times, async ticket => new ValueTask(PlainStep(ticket))),
                () => broker.WithLockSetAsync(["k"], Times, async ticket => new ValueTask<ulong>(Step(ticket))),
                () => ((IBroker)broker).WithLockAsync("k", Times, async ticket => Step(ticket)),
            ];

            foreach ((int index, Func<Task> block) in blocks.Index())
            {
                await block();
                Assert.That(lockedStepCount, Is.EqualTo(index + 1), $"block {index}");
            }
        }

        [Test]
        public async Task AReturnedValueTaskCanStillBeAwaited()
        {
            // A pending read of a channel is a ValueTask that throws if it is consumed twice.
            var channel = Channel.CreateUnbounded<ulong>();
            ValueTask<ulong> read = await broker.WithLockAsync("k", Times, async ticket =>
            {
                ValueTask<ulong> pending = channel.Reader.ReadAsync();
                await channel.Writer.WriteAsync(ticket.Token);
                return pending;
            });

            Assert.That(await read, Is.EqualTo(1));
        }

        [Test]
        public async Task OnlyTheWorksOwnFailureIsThrown()
        {
            Task failed = Task.FromException(new FormatException());

            Assert.That(await broker.WithLockAsync("k", Times, _ => Task.WhenAny(failed)), Is.SameAs(failed));
            Assert.ThrowsAsync<FormatException>(() => broker.WithLockAsync("k", Times, _ => Task.FromException<int>(new FormatException())));
        }

        [Test]
        public Task ALostLockGivesNoResult()
        {
            server.Script(request =>
            {
                if (request.Op == 'A')
                {
                    request.Peer.Grant(request, 1);
                }
                else
                {
                    request.Peer.Reply('N', request.RequestId);
                }
            });

            return Fails(ErrorCode.LeaseEnded, () => broker.WithLockAsync("k", Times, Step));
        }

        [Test]
        public async Task AFakesOwnBlocksAlsoRunWorkWithAResult()
        {
            IBroker fake = new OnlyBlocks(broker);

            Assert.That(await fake.WithLockAsync("k", Times, Step), Is.EqualTo(1));
            Assert.That(await fake.WithLockSetAsync(["k"], Times, Step), Is.EqualTo(2));
        }

        private Task PlainStep(ITicket ticket) => Step(ticket);

        /// <summary>Takes a while, counts itself if its lock hasn't been released by then, and returns the fencing token.</summary>
        private async Task<ulong> Step(ITicket ticket)
        {
            await Task.Delay(StepTime);

            if (server.Requests.All(request => request.Token != ticket.Token))
            {
                Interlocked.Increment(ref lockedStepCount);
            }

            return ticket.Token;
        }

        private sealed class OnlyBlocks(Broker inner) : IBroker
        {
            public ValueTask<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken) =>
                throw new NotSupportedException();

            public Task WithLockAsync(string key, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
                inner.WithLockAsync(key, options, work, cancellationToken);

            public Task WithLockSetAsync(
                IEnumerable<string> keys, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
                inner.WithLockSetAsync(keys, options, work, cancellationToken);
        }
    }
}
