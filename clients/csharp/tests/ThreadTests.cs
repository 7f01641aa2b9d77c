using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;
using Ticketing.Testing;

namespace Ticketing.Tests
{
    /// <summary>The client needs no thread of the program, and the program's code cannot hold up the client's.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class ThreadTests : BrokerFixture
    {
        private const int ProgramTimeMillisecondsMax = 120_000;

        private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

        [Test]
        public void NothingNeedsAFreeThreadOfThePool([Values] bool tls) => RunProgram("--blocked-pool", tls);

        [Test]
        public void NoWorkBeginsIfItsLeaseEndedInTheQueueOfThePool() => RunProgram("--late-grant", tls: false);

        [Test]
        public async Task AContinuationMayBlockOnAnotherCall()
        {
            ScriptedServer server = Keep(new ScriptedServer(ScriptedServer.GrantAll()));
            Broker broker = Connect(server.Address);
            Task<bool> released = broker.AcquireAsync("k", Times).AsTask()
                .ContinueWith(call => call.Result.ReleaseAsync().Wait(Patience), TaskContinuationOptions.ExecuteSynchronously);
            server.Start();
            Assert.That(await released);
        }

        [Test]
        public async Task AListenerMayBlockOnATask()
        {
            var listener = new AwaitingListener();
            Broker broker = Connect(new BrokerOptions(Serve(ScriptedServer.GrantAll()).Address) { Listener = listener });
            await using Ticket ticket = await broker.AcquireAsync("k", Times);
            Assert.That(listener.IsDone);
        }

        [Test]
        [NonParallelizable]
        public async Task ANewCallDoesNotOvertakeOneThatTheLoopHasYetToSend()
        {
            ScriptedServer server = Keep(new ScriptedServer(ScriptedServer.GrantAll()));
            Broker broker = Connect(server.Address);
            Task first = broker.WithLockAsync("first", Times, _ => Task.CompletedTask);

            // The loop sends the calls that have waited for a connection, while a new call may be sent by its own thread.
            var resume = new TaskCompletionSource();
            Loop.Shared.Post(_ => resume.Task.Wait(Patience), null);
            server.Start();
            await ScriptedServer.Until(() => broker.ReadyAsync(Patience).IsCompleted, "the connection");
            Task second = broker.WithLockAsync("second", Times, _ => Task.CompletedTask);
            resume.SetResult();

            await Task.WhenAll(first, second);
            Assert.That(server.Requests.Where(request => request.Op == 'A').Select(request => request.Key), Is.EqualTo(new[] { "first", "second" }));
        }

        [Test]
        public void ACallLeavesTheCallersContextAlone()
        {
            Broker broker = Connect(Serve(ScriptedServer.GrantAll()).Address);
            SynchronizationContext? before = SynchronizationContext.Current;
            Assert.That(broker.AcquireAsync("k", Times).Result.ReleaseAsync().Result, Is.EqualTo(ReleaseOutcome.Released));
            Assert.That(SynchronizationContext.Current, Is.SameAs(before));
        }

        [Test]
        public void ACancelledCallNamesTheCallersToken()
        {
            using var cancel = new CancellationTokenSource();
            Task call = Connect(Serve(ScriptedServer.ConfirmReleases).Address).AcquireAsync("k", Times, cancel.Token).AsTask();
            cancel.Cancel();
            Assert.That(Assert.CatchAsync<OperationCanceledException>(() => call)!.CancellationToken, Is.EqualTo(cancel.Token));
            Assert.That(call.IsCanceled);
        }

        private static void RunProgram(string flag, bool tls)
        {
            using var server = TicketingServer.Start(new TicketingServerOptions { Tls = tls, LongHolds = true });
            using Process program = Process.Start(new ProcessStartInfo("dotnet")
            {
                ArgumentList = { typeof(Program).Assembly.Location, flag, server.Url },
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;
            program.WaitForExit(ProgramTimeMillisecondsMax);
            program.Kill();
            program.WaitForExit();
            Assert.That(program.ExitCode, Is.Zero, program.StandardOutput.ReadToEnd() + program.StandardError.ReadToEnd());
        }

        private sealed class AwaitingListener : BrokerListener
        {
            internal bool IsDone { get; private set; }

            public override void Acquired(IReadOnlyList<string> keys, TimeSpan waited) => IsDone = Record().Wait(Patience);

            private static async Task Record() => await Task.Yield();
        }
    }
}
