using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Runs the README's programs with work that goes wrong.</summary>
    [TestFixture]
    public sealed class ReadmeTests : BrokerFixture
    {
        /// <summary>Runs the example's Main, because an unhandled exception would dump core.</summary>
        private const string Caller = @"
            class Caller
            {
                static async Task Main()
                {
                    try { await Program.Run(); }
                    catch (TicketingException error) { Console.WriteLine(""failed: "" + error.Message); }
                    catch (OperationCanceledException) { Console.WriteLine(""failed: cancelled""); }
                }
            }";

        private static readonly TimeSpan RunTimeMax = TimeSpan.FromMinutes(2);
        private static readonly string Client = Path.Combine(VectorTests.Folder(), "..", "clients", "csharp");

        [Test]
        public async Task TheFirstProgramReportsWorkThatOutlastsItsLease()
        {
            string program = Example("Program.cs", "await Task.Delay(ticket.Remaining + TimeSpan.FromSeconds(0.1));")
                .Replace("lease: TimeSpan.FromSeconds(30)", "lease: TimeSpan.FromSeconds(5)");

            string output = await Run(program + Caller, Serve(ScriptedServer.GrantAll()));

            Assert.That(output, Does.Contain("failed: the lease of 5 s ended before the work did"));
        }

        [Test]
        public async Task TheLoopRetriesTheAcquireButNotTheWork()
        {
            string program = Example("Retry.cs", "Console.WriteLine(\"charged\"); await broker.AcquireAsync(\"busy\", times);");

            int acquires = 0;
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer server = Serve(request =>
            {
                if (request.Op == 'A' && (Interlocked.Increment(ref acquires) == 1 || request.Key == "busy"))
                {
                    request.Peer.Reply('T', request.RequestId);
                }
                else
                {
                    grant(request);
                }
            });

            string output = await Run(program + Caller, server);

            Assert.That(output.Split('\n').Count(line => line == "charged"), Is.EqualTo(1), output);
            Assert.That(output, Does.Match("failed: timed out .*\"busy\""));
        }

        [Test]
        public async Task TheProviderReportsALockThatEndsDuringTheLastStep()
        {
            // After a pause, a step can finish normally although its token is about to be cancelled.
            string program = Example("Provider.cs", "", "distributed-lock")
                .Replace("Task.Delay(100, handle.HandleLostToken)", "Task.WhenAny(Task.Delay(-1, handle.HandleLostToken))")
                .Replace("TimeSpan.FromSeconds(30), holdMax: TimeSpan.FromDays(1)", "TimeSpan.FromSeconds(5), holdMax: TimeSpan.FromSeconds(5)");

            string output = await Run(program + Caller, Serve(ScriptedServer.GrantAll()));

            Assert.That(output, Does.Contain("failed: cancelled"));
        }

        /// <summary>Returns the README's program with that file name, with the work in place of the line that it prints.</summary>
        private static string Example(string name, string work, string folder = "")
        {
            string readme = File.ReadAllText(Path.Combine(Client, folder, "README.md"));
            string example = Regex.Match(readme, $"<!-- run[^:]*: {name}: .*?```csharp(.*?)```", RegexOptions.Singleline).Groups[1].Value;
            return Regex.Replace(example, "Console.WriteLine.*holding .*", work).Replace("static async Task Main", "internal static async Task Run");
        }

        private static async Task<string> Run(string program, ScriptedServer server)
        {
            string source = Path.GetTempFileName();
            File.WriteAllText(source, program);
            var command = new ProcessStartInfo(Path.Combine(Client, "scripts", "run-program.sh"), new[] { source })
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            };
            foreach (string name in command.Environment.Keys.Where(name => name.StartsWith("TICKETING_", StringComparison.Ordinal)).ToArray())
            {
                command.Environment.Remove(name);
            }

            command.Environment["TICKETING_URL"] = "ticketing://" + server.Address;

            using Process process = Process.Start(command)!;
            try
            {
                Task<string[]> output = Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
                return string.Concat(await output.WaitAsync(RunTimeMax));
            }
            finally
            {
                process.Kill(entireProcessTree: true);
                File.Delete(source);
            }
        }
    }
}
