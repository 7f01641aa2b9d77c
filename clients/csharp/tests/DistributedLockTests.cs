using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;
using NUnit.Framework;
using Ticketing.DistributedLock;

namespace Ticketing.Tests
{
    /// <summary>The provider for DistributedLock, with a real server, or a scripted one for failures.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class DistributedLockTests : BrokerFixture
    {
        private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
        private static readonly TimeSpan ShortLease = TimeSpan.FromSeconds(6);

        private readonly ConcurrentQueue<string> log = new ConcurrentQueue<string>();
        private readonly string adminSocket = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        private Process? server;
        private string address = "";

        [TearDown]
        public void StopServer()
        {
            server?.Kill();
            server?.Dispose();
            File.Delete(adminSocket);
        }

        [Test]
        public void KeysFollowTheSharedTable()
        {
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(Path.Combine(VectorTests.Folder(), "inputs", "lock-names.json")));
            JsonElement cases = table.RootElement.GetProperty("cases");
            Assert.That(cases.GetArrayLength(), Is.EqualTo(table.RootElement.GetProperty("case_count").GetInt32()));
            foreach (JsonElement one in cases.EnumerateArray())
            {
                var provider = new TicketingLockProvider(new Refusing(), Minute, prefix: one.GetProperty("prefix").GetString()!);
                Assert.That(
                    () => provider.CreateLock(one.GetProperty("name").GetString()!).Name,
                    one.TryGetProperty("key", out JsonElement key) ? Is.EqualTo(key.GetString()) : (NUnit.Framework.Constraints.Constraint)Throws.ArgumentException);
            }
        }

        [TestCase(false, 0)]
        [TestCase(true, 8)]
        public async Task OneOfThreeHostsRunsAJob(bool isLong, int jobSeconds)
        {
            Start(isLong);
            IDistributedLock[] hosts = Enumerable.Range(0, 3).Select(_ => isLong ? Host(ShortLease, Minute) : Host(Minute)).ToArray();
            var handles = await Task.WhenAll(hosts.Select(host => host.TryAcquireAsync().AsTask()));
            IDistributedSynchronizationHandle handle = handles.Single(one => one != null)!;
            CancellationToken lost = handle.HandleLostToken;
            await Task.Delay(TimeSpan.FromSeconds(jobSeconds), lost);
            Assert.That(hosts.Select(host => host.TryAcquire()), Is.All.Null);
            await handle.DisposeAsync();
            handle.Dispose();
            Assert.Throws<ObjectDisposedException>(() => _ = handle.HandleLostToken);
            hosts[0].TryAcquire()!.Dispose();
            Assert.That((lost.IsCancellationRequested, log.Count), Is.EqualTo((false, 0)));
        }

        [TestCase(false)]
        [TestCase(true)]
        public async Task AForcedReleaseIsLoggedAndALongHoldIsTold(bool isLong)
        {
            Start(isLong);
            var handle = (TicketingLockHandle)await (isLong ? Host(ShortLease, Minute) : Host(Minute)).AcquireAsync();
            using Process release = Process.Start("ticketing-server", $"release --admin-socket {adminSocket} --token {handle.FencingToken} job");
            await ScriptedServer.Until(() => release.HasExited && (!isLong || handle.HandleLostToken.IsCancellationRequested), "the loss");
            await handle.DisposeAsync();
            await ScriptedServer.Until(() => !log.IsEmpty, "the log");
            Assert.That(log, Is.All.Match($"lost.*key \"job\", token {handle.FencingToken}$"));
        }

        [Test]
        public async Task ATimeoutMeansThatAnotherHasTheLock()
        {
            Start(false);
            IDistributedLock job = Host(Minute);
            TimeSpan instant = TimeSpan.FromMilliseconds(1);
            await using IDistributedSynchronizationHandle handle = await job.AcquireAsync(instant);
            Assert.That(await job.TryAcquireAsync(instant), Is.Null);
            Assert.That(job.TryAcquire(-instant / 2), Is.Null);
            Assert.Throws<TimeoutException>(() => job.Acquire(TimeSpan.FromSeconds(0.2)));
            using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(0.2));
            Assert.Catch<OperationCanceledException>(() => job.Acquire(TimeSpan.FromSeconds(60.5), cancel.Token));
            Assert.Throws<ArgumentOutOfRangeException>(() => job.AcquireAsync(-Minute));
        }

        [Test]
        public async Task AWaitThatEndsWithoutAnAnswerIsNoContention()
        {
            ScriptedServer scripted = Serve(request =>
            {
                if (request.Op == 'R' && request.Token != request.RequestId)
                {
                    // The connection breaks during the wait, and the withdrawal is confirmed only after it.
                    Task.Delay(TimeSpan.FromSeconds(1)).ContinueWith(_ => request.Peer.Reply('R', request.RequestId));
                }
                else if (request.Op == 'A' && request.Wait > 0)
                {
                    request.Peer.Close();
                }
                else
                {
                    ScriptedServer.GrantAll()(request);
                }
            });
            Broker broker = Connect(scripted.Address);
            await broker.ReadyAsync(Minute);
            IDistributedLock job = new TicketingLockProvider(broker, Minute).CreateLock("job");
            await using IDistributedSynchronizationHandle? handle = await job.TryAcquireAsync(TimeSpan.FromSeconds(1));
            Assert.That(handle, Is.Not.Null);
        }

        [Test]
        public async Task CallsAboveThePendingLimitWaitTheirTurn()
        {
            const int PendingCountMax = 4;
            ScriptedServer scripted = Keep(new ScriptedServer(ScriptedServer.GrantAll()));
            var options = new BrokerOptions(scripted.Address) { PendingCountMax = PendingCountMax, Listener = new FaultyListener() };
            var locks = new TicketingLockProvider(Connect(options), Minute);
            string[] keys = Enumerable.Range(0, 5 * PendingCountMax).Select(number => "k" + number).ToArray();
            var calls = keys.Select(key => locks.CreateLock(key).AcquireAsync(Minute).AsTask()).ToList();
            calls.Add(OwnThread.Run("test", () => locks.CreateLock("blocking").Acquire()));
            scripted.Start();
            Array.ForEach(await Task.WhenAll(calls), handle => handle.Dispose());
            Assert.That(scripted.Requests.Where(request => request.Op == 'A').Select(request => request.Key).Except(new[] { "blocking" }), Is.EqualTo(keys));
        }

        [Test]
        public async Task ABrokerThatStaysFullIsAnErrorAndNoContention()
        {
            Broker broker = Connect(new BrokerOptions(Serve(ScriptedServer.ConfirmReleases).Address) { PendingCountMax = 1 });
            Releaser.IgnoreFailure(broker.AcquireAsync("other", new AcquireOptions(Minute, Minute)).AsTask());
            IDistributedLock job = new TicketingLockProvider(broker, Minute).CreateLock("job");
            using var cancel = new CancellationTokenSource();
            Task endless = job.AcquireAsync(null, cancel.Token).AsTask();
            await Task.WhenAll(
                Fails(ErrorCode.ClientCapacity, () => job.TryAcquireAsync().AsTask()),
                Fails(ErrorCode.ClientCapacity, () => OwnThread.Run("test", () => job.TryAcquire())));
            cancel.Cancel();
            Assert.CatchAsync<OperationCanceledException>(() => endless);
        }

        [TestCase("unanswered", false)]
        [TestCase("lost", false)]
        [TestCase("I", false)]
        [TestCase("E", true)]
        [TestCase("N", true)]
        public async Task AKeyThatAnEarlierAttemptMayHaveFreedIsNoLoss(string first, bool isLoss)
        {
            int releaseCount = 0;
            address = Serve(request =>
            {
                if (request.Op == 'A')
                {
                    request.Peer.Grant(request, 41);
                }
                else if (request.Token != 41)
                {
                    ScriptedServer.ConfirmReleases(request);
                }
                else if (Interlocked.Increment(ref releaseCount) > 1)
                {
                    request.Peer.Reply('N', request.RequestId);
                }
                else if (first == "lost")
                {
                    request.Peer.Close();
                }
                else if (first != "unanswered")
                {
                    request.Peer.Reply(first[0], request.RequestId, first == "E" ? new[] { Reply.CodeNotActive } : Array.Empty<byte>());
                }
            }).Address;
            IDistributedSynchronizationHandle handle = await Host(Minute).AcquireAsync();
            await handle.DisposeAsync();
            handle.Dispose();
            Assert.That((releaseCount, log.Count), Is.EqualTo((first == "N" ? 1 : 2, isLoss ? 1 : 0)));
        }

        [Test]
        public Task AServerWithoutLongHoldsIsAnError()
        {
            Start(false);
            return Fails(ErrorCode.HoldRefused, () => Host(Minute, Minute).TryAcquireAsync().AsTask());
        }

        [TestCase(-1)]
        [TestCase(int.MaxValue)]
        public async Task AWaitAboveSevenDaysIsRepeated(int milliseconds)
        {
            var broker = new Refusing();
            IDistributedLock job = new TicketingLockProvider(broker, Minute).CreateLock("job");
            await Fails(ErrorCode.Busy, () => job.AcquireAsync(TimeSpan.FromMilliseconds(milliseconds)).AsTask());
            Assert.That(broker.Asked.Select(options => options.WaitSeconds), Is.EqualTo(new[] { 604_800, 604_800, 604_800 }));
        }

        [Test]
        public void EveryAcquireHasTheProvidersLeaseAndHoldMax([Values(0, 500, 255_000, 255_001, -1)] int milliseconds, [Values] bool isLong)
        {
            var broker = new Refusing();
            IDistributedLock job = new TicketingLockProvider(broker, ShortLease, isLong ? Minute : null).CreateLock("job");

            Assert.Catch(() => job.Acquire(TimeSpan.FromMilliseconds(milliseconds)));

            Assert.That(
                broker.Asked.Select(options => (TimeSpan.FromSeconds(options.LeaseSeconds), options.HoldMax)).Distinct(),
                Is.EqualTo(new[] { (ShortLease, isLong ? Minute : TimeSpan.Zero) }));
        }

        [TestCase(-1)]
        [TestCase(300_500)]
        public void AWaitAbove255SecondsKeepsItsPlace(int milliseconds)
        {
            var refusals = new ConcurrentQueue<char>("TB");
            ScriptedServer scripted = Serve(request =>
            {
                if (request.Op == 'A' && refusals.TryDequeue(out char refusal))
                {
                    request.Peer.Reply(refusal, request.RequestId);
                }
                else
                {
                    ScriptedServer.GrantAll()(request);
                }
            });
            address = scripted.Address;
            Host(Minute, Minute).Acquire(TimeSpan.FromMilliseconds(milliseconds)).Dispose();
            Assert.That(scripted.Notes, Has.Count.AtLeast(2));
        }

        [Test]
        [NonParallelizable]
        public async Task ADroppedHandleIsReleasedUnlessTheWorkHasItsToken()
        {
            Start(false);
            IDistributedLock other = new TicketingLockProvider(Connect(address), Minute).CreateLock("other");
            Drop(other, handle => _ = handle.HandleLostToken);
            Drop(Host(Minute), handle => { });
            GC.Collect();
            GC.WaitForPendingFinalizers();
            Assert.That(log.Single(), Does.Contain("garbage collector"));
            await (await Host(Minute).AcquireAsync(Minute / 2)).DisposeAsync();
            Assert.That(other.TryAcquire(), Is.Null);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        private static void Drop(IDistributedLock job, Action<IDistributedSynchronizationHandle> use) => use(job.Acquire());

        private IDistributedLock Host(TimeSpan lease, TimeSpan? holdMax = null) =>
            new TicketingLockProvider(Connect(address), lease, holdMax, logError: log.Enqueue).CreateLock("job");

        private void Start(bool allowsLongHolds)
        {
            var start = new ProcessStartInfo("ticketing-server", $"--listen 127.0.0.1:0 --log error --admin-socket {adminSocket}")
            {
                RedirectStandardOutput = true,
                Environment = { ["TICKETING_LONG_HOLDS"] = allowsLongHolds ? "true" : "false" },
            };
            server = Process.Start(start);
            address = Regex.Match(server!.StandardOutput.ReadLine()!, @"listening on (\S+)").Groups[1].Value;
        }

        /// <summary>Two waits end without a grant, and the third with an error.</summary>
        private sealed class Refusing : IBroker
        {
            internal List<AcquireOptions> Asked { get; } = new List<AcquireOptions>();

            public ValueTask<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken)
            {
                Asked.Add(options);
                throw Asked.Count < 3 ? (Exception)new LockTimeoutException() : new BusyException();
            }
        }
    }
}
