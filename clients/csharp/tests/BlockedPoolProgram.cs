using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>
    /// A program whose thread pool cannot grow, and is blocked by its own calls. It runs as a process of its own, because the
    /// bound holds for a whole process. It prints each step that it begins.
    /// </summary>
    internal static class BlockedPoolProgram
    {
        private const int CallCount = 200;

        private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
        private static readonly TimeSpan Lease = TimeSpan.FromSeconds(6);

        internal static void Run(string url)
        {
            int threadCount = BoundThePool();
            Match address = Regex.Match(url, @"127\.0\.0\.1:(\d+)");
            var relay = new Relay(int.Parse(address.Groups[1].Value));
            var listener = new FaultyListener();
            using Broker broker = Broker.FromUrl(url.Replace(address.Value, "localhost:" + relay.Port), options => options.Listener = listener);
            var log = new ConcurrentQueue<string>();
            IDistributedLockProvider locks = new TicketingLockProvider(broker, Lease, TimeSpan.FromHours(1), logError: log.Enqueue);
            IDistributedSynchronizationHandle hold = locks.CreateLock("hold").Acquire(Patience);

            Console.WriteLine("blocking calls on the threads of the pool");
            Task[] calls = Enumerable.Range(0, CallCount).Select(key => Task.Run(() => locks.CreateLock("k" + key).Acquire().Dispose())).ToArray();
            Assert.That(Task.WaitAll(calls, Patience));

            Console.WriteLine("a reconnect and a new broker without a free thread");
            Block(threadCount);
            relay.Cut();
            using Broker other = Broker.FromUrl(url);
            Assert.That(other.ReadyAsync(Patience).Wait(Patience));

            Console.WriteLine("a hold that outlasts its lease, and a lease that ends");
            IDistributedLockProvider rival = new TicketingLockProvider(other, Lease, logError: line => { });
            CancellationToken end = rival.CreateLock("plain").Acquire(Patience).HandleLostToken;
            end.Register(() => Thread.Sleep(Timeout.Infinite));
            Assert.That(rival.CreateLock("hold").TryAcquire(Lease + TimeSpan.FromSeconds(0.5)), Is.Null);
            Assert.That(end.WaitHandle.WaitOne(Patience));

            Console.WriteLine("the release, and closing");
            Assert.That(hold.HandleLostToken.IsCancellationRequested, Is.False);
            hold.Dispose();
            rival.CreateLock("hold").TryAcquire()!.Dispose();
            Assert.That(broker.CloseAsync().Wait(Patience));
            Assert.That(log, Is.Empty);
            Assert.That(listener.Calls.Count(call => call.StartsWith("acquired")), Is.EqualTo(CallCount + 1));
            Assert.That(listener.Calls.Count(call => call.StartsWith("connected")), Is.GreaterThan(2));
        }

        /// <summary>Returns the number of threads that the pool may have from now on.</summary>
        internal static int BoundThePool()
        {
            int threadCount = Environment.ProcessorCount;
            Assert.That(ThreadPool.SetMinThreads(1, 1) && ThreadPool.SetMaxThreads(threadCount, threadCount));
            return threadCount;
        }

        /// <summary>Returns an action that frees the threads.</summary>
        internal static Action Block(int threadCount)
        {
            var over = new TaskCompletionSource<bool>();
            var blocked = new CountdownEvent(threadCount);
            for (int count = 0; count < threadCount; count++)
            {
                // Unlike a sleep, a blocked task makes the pool start its other threads at once.
                Task.Run(() =>
                {
                    blocked.Signal();
                    over.Task.Wait();
                });
            }

            Assert.That(blocked.Wait(Patience));
            return () => over.SetResult(true);
        }
    }
}
