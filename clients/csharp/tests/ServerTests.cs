using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using NUnit.Framework;
using Ticketing.Testing;

namespace Ticketing.Tests
{
    /// <summary>Tests of the helper, with the real program and with scripts that misbehave.</summary>
    [TestFixture]
    [Parallelizable(ParallelScope.All)]
    public sealed class ServerTests
    {
        private static readonly AcquireOptions Times = new AcquireOptions(TimeSpan.FromSeconds(30), TimeSpan.FromSeconds(30));

        [OneTimeTearDown]
        public void UnsetTheUrl() => Environment.SetEnvironmentVariable("TICKETING_URL", null);

        /// <summary>The example of the handbook.</summary>
        [Test]
        public async Task AnOrderHasOneHolder()
        {
            using var server = new TicketingServer();
            var oneTry = new AcquireOptions(wait: TimeSpan.Zero, lease: TimeSpan.FromSeconds(30));
            await using Ticket ticket = await server.Connect().AcquireAsync("order-1234", oneTry);
            Assert.ThrowsAsync<LockTimeoutException>(() => server.Connect().AcquireAsync("order-1234", oneTry).AsTask());
        }

        /// <summary>No test that runs beside this one reads <c>TICKETING_URL</c>.</summary>
        [Test]
        public async Task TheSameLinesWorkWithOneServerAndWithATlsCluster()
        {
            foreach (bool isCluster in new[] { false, true })
            {
                await using var server = TicketingServer.Start(new TicketingServerOptions { Nodes = isCluster ? 3 : 1, Tls = isCluster });
                Assert.That(server.Url, Does.StartWith(isCluster ? "ticketings://" : "ticketing://"));
                Environment.SetEnvironmentVariable("TICKETING_URL", server.Url);

                await using Broker broker = Broker.FromEnvironment();
                await using Ticket ticket = await broker.AcquireAsync("k", Times);
                Assert.That((ticket.Token > 0, ticket.Domain != "single"), Is.EqualTo((true, isCluster)));

                await using ServiceProvider services = new ServiceCollection().AddTicketing().BuildServiceProvider();
                await using ITicket later = await services.GetRequiredService<IBroker>().AcquireAsync("other", Times);
                Assert.That(later.Token, Is.GreaterThan(ticket.Token));
            }
        }

        [Test]
        public async Task DisposingEndsBrokersAndServer()
        {
            using var script = new Script("exec ticketing-server \"$@\"");
            script.Options.Tls = script.Options.LongHolds = true;
            using var server = TicketingServer.Start(script.Options);
            IBroker broker = server.Connect(options => options.PendingCountMax = 1);
            await broker.WithLockAsync("k", Times.WithHoldMax(TimeSpan.FromHours(1)), ticket => ticket.ReleaseAsync());
            Assert.That($"{server} {broker}", Does.Not.Contain(server.Url.Split('/', '@')[2]));
            server.Dispose();
            script.AssertEnded();
            Assert.ThrowsAsync<ClosedException>(() => broker.AcquireAsync("k", Times).AsTask());
            Assert.Throws<ObjectDisposedException>(() => server.Connect());
        }

        [Test]
        public void AMissingProgramAndAFailingOneSayWhatIsWrong()
        {
            using var script = new Script("echo no free port >&2; exit 1");
            Fails("no free port", () => TicketingServer.Start(script.Options));
            Fails("cargo install", () => TicketingServer.Start(new TicketingServerOptions { Program = script.Options.Program + "-none" }));
        }

        [Test]
        public void AProgramThatNeverGetsReadyIsStopped()
        {
            using var script = new Script("echo stuck >&2; exec sleep 60");
            Fails("3 s; its standard error:\nstuck", () => new ServerProcess(script.Options).AwaitUrl(TimeSpan.FromSeconds(3)));
            script.AssertEnded();
        }

        [Test]
        public void MuchOutputBlocksNothingAndAProgramThatStaysIsKilled()
        {
            using var script = new Script(
                "trap 'touch \"$0.term\"' TERM; seq 99999 >&2; echo TICKETING_URL=u; seq 99999; touch \"$0.done\"; for n in $(seq 60); do sleep 1; done");
            using (var server = TicketingServer.Start(script.Options))
            {
                Assert.That(server.Url, Is.EqualTo("u"));
            }

            Assert.That(new[] { ".done", ".term" }.Select(end => script.Options.Program + end), Has.All.Exist);
            script.AssertEnded();
        }

        private static void Fails(string part, TestDelegate call) =>
            Assert.That(Assert.Throws<InvalidOperationException>(call)!.Message, Does.Contain(part));

        private sealed class Script : IDisposable
        {
            private readonly string folder = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());

            /// <summary>Another process writes it: a child that this one starts meanwhile could keep it busy.</summary>
            internal Script(string text)
            {
                Directory.CreateDirectory(folder);
                Options.Program = Path.Combine(folder, "server");
                File.WriteAllText(Options.Program + ".sh", $"#!/bin/sh\necho $$ >\"$0.pid\"\n{text}\n");
                using Process install = Process.Start("install", $"\"{Options.Program}.sh\" \"{Options.Program}\"");
                install.WaitForExit();
            }

            internal TicketingServerOptions Options { get; } = new TicketingServerOptions();

            public void Dispose() => Directory.Delete(folder, true);

            internal void AssertEnded()
            {
                int id = int.Parse(File.ReadAllText(Options.Program + ".pid"));
                Assert.Throws<ArgumentException>(() => Process.GetProcessById(id));
            }
        }
    }
}
