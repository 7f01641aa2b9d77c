using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>
    /// A program whose calls get their grants in time, and then wait for a thread of the pool while the leases run. It runs as a
    /// process of its own, because it bounds the pool. A jump of the wall clock stands for the time in the pool's queue.
    /// </summary>
    internal static class LateGrantProgram
    {
        private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
        private static readonly TimeSpan Delay = TimeSpan.FromSeconds(100);
        private static readonly AcquireOptions Shorter = new AcquireOptions(Patience, Delay - TimeSpan.FromSeconds(1));
        private static readonly AcquireOptions Longer = new AcquireOptions(Patience, 2 * Delay);

        private static volatile bool isLate;

        internal static void Run(string url)
        {
            using Broker broker = Broker.FromUrl(url, options => options.WallClock = new WallClock(() => isLate ? Clock.Now + Delay : Clock.Now));
            using Broker rival = Broker.FromUrl(url);
            string[] keys = { "one", "set", "budget", "decorated", "adapter", "bare", "enough" };
            Ticket first = rival.AcquireSetAsync(keys, Longer).Result;
            Action unblock = BlockedPoolProgram.Block(BlockedPoolProgram.BoundThePool());
            IBroker decorated = new Decorator(broker);
            var calls = new Dictionary<string, Task>
            {
                ["one"] = broker.WithLockAsync("one", Shorter, Forbidden),
                ["set"] = broker.WithLockSetAsync(new[] { "set" }, Shorter, Forbidden),
                ["budget"] = broker.WithLockAsync("budget", new AcquireOptions(Patience, 2 * Delay, 1.2 * Delay), Forbidden),
                ["decorated"] = decorated.WithLockAsync("decorated", Shorter, Forbidden),
                ["adapter"] = new TicketingLockProvider(broker, Delay - TimeSpan.FromSeconds(1)).CreateLock("adapter").AcquireAsync().AsTask(),
            };
            Task<Ticket> bare = broker.AcquireAsync("bare", Shorter).AsTask();
            Task enough = broker.WithLockAsync("enough", Longer, ticket => Task.CompletedTask);
            first.ReleaseAsync().Wait();
            // Answers are handled in their order, so all calls have their grants after this.
            broker.AcquireAsync("last", Longer).Result.ReleaseAsync().Wait();
            isLate = true;
            unblock();

            Assert.That(enough.Wait(Patience));
            Assert.That(bare.Result.Remaining, Is.EqualTo(TimeSpan.Zero));
            Assert.That(bare.Result.LeaseEnd.IsCancellationRequested);
            var failures = new List<Exception?>();
            foreach (Task call in calls.Values)
            {
                Task.WaitAny(call);
                failures.Add(call.Exception?.InnerException);
            }

            Assert.That(failures.ConvertAll(failure => failure?.GetType()), Is.All.EqualTo(typeof(InsufficientLeaseException)));
            // The server's leases outlast this wait, so the keys are free only if they were released.
            rival.AcquireSetAsync(calls.Keys, Longer).Result.Abandon();
        }

        private static Task Forbidden(ITicket ticket) => throw new InvalidOperationException("the work has begun");

        private sealed class Decorator : IBroker
        {
            private readonly IBroker inner;

            internal Decorator(IBroker inner)
            {
                this.inner = inner;
            }

            public ValueTask<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken) =>
                inner.AcquireSetAsync(keys, options, cancellationToken);
        }
    }
}
