using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>Callbacks that throw when a lease ends. These tests replace standard error, so they run alone.</summary>
    [TestFixture]
    public sealed class LeaseCallbackTests : BrokerFixture
    {
        private const string Key = "throwing-callback";
        private static readonly TimeSpan Lease = TimeSpan.FromSeconds(3);

        [Test]
        public async Task ACallbackOnLeaseEndThatThrowsIsLogged()
        {
            Broker broker = Connect(Serve(ScriptedServer.GrantAll()).Address);
            await using Ticket ticket = await broker.AcquireAsync(Key, new AcquireOptions(TimeSpan.FromSeconds(5), Lease));

            await AssertSurvivesCallback(ticket.LeaseEnd);
            ticket.Abandon();
        }

        [Test]
        public async Task ACallbackOnHandleLostTokenThatThrowsIsLogged()
        {
            Broker broker = Connect(Serve(ScriptedServer.GrantAll()).Address);
            var locks = new TicketingLockProvider(broker, Lease, logError: _ => { });
            await using var handle = await locks.CreateLock(Key).AcquireAsync();

            await AssertSurvivesCallback(handle.HandleLostToken);
        }

        private static async Task AssertSurvivesCallback(CancellationToken token)
        {
            TextWriter original = Console.Error;
            using var errors = new FaultyWriter();
            Console.SetError(errors);

            // Callbacks run in reverse order, so the one that throws is first.
            var laterCallback = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
            token.Register(() => laterCallback.SetResult(Thread.CurrentThread));
            token.Register(() => throw new InvalidOperationException("a faulty callback"));
            try
            {
                Thread thread = await laterCallback.Task.WaitAsync(TimeSpan.FromSeconds(30));
                await ScriptedServer.Until(() => !thread.IsAlive, "the end of the callbacks' thread");
            }
            finally
            {
                Console.SetError(original);
            }

            string expected = $"Ticketing: warning: a callback for the end of the lease on \"{Key}\" threw "
                + "System.InvalidOperationException: a faulty callback";
            Assert.That(errors.Lines.Single(line => line.Contains(Key)), Does.StartWith(expected));
        }

        /// <summary>Records each line and then throws, which the client must survive too.</summary>
        private sealed class FaultyWriter : StringWriter
        {
            internal ConcurrentQueue<string> Lines { get; } = new ConcurrentQueue<string>();

            public override void WriteLine(string? value)
            {
                Lines.Enqueue(value ?? string.Empty);
                throw new IOException("a faulty writer");
            }
        }
    }
}
