using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>
    /// Runs the README's sale in the situations that <c>clients/scripts/sales.py</c> can't set up without a database, and compiles
    /// the mistakes that the README describes.
    /// </summary>
    [TestFixture]
    public sealed class ReadmeTests : BrokerFixture
    {
        /// <summary>Replaces the program's one sale, so that one compilation serves all situations.</summary>
        private const string Sales = """
            foreach (string order in new[] { "overtaken", "second-lock", "paid", "paid", "late" })
            {
                try { Console.WriteLine($"{order}: {await SellAsync(5, order)}"); }
                catch (LockTimeoutException) { Console.WriteLine($"{order}: failed"); }
            }
            """;

        /// <summary>What happens during a payment. Like the next sale, the newer holder has token 2.</summary>
        private const string Payment = """
            if (order == "overtaken") await database.ClaimAsync(5, 2);
            if (order == "second-lock") throw new LockTimeoutException();
            """;

        private static readonly TimeSpan RunTimeMax = TimeSpan.FromMinutes(2);
        private static readonly string Client = Path.Combine(VectorTests.Folder(), "..", "clients", "csharp");

        [Test]
        public async Task TheSaleSellsItsSeatOnce()
        {
            string readme = File.ReadAllText(Path.Combine(Client, "README.md"));
            string program = Regex.Match(readme, "<!-- run: Sale.cs: .*?```csharp(.*?)```", RegexOptions.Singleline).Groups[1].Value;
            program = Regex.Replace(program, ".*\"seat 5: .*", _ => Sales);
            program = Regex.Replace(program, ".*\"charging .*", line => line.Value + Payment);

            string output = await Run(program, Serve(ScriptedServer.GrantAll()));

            Assert.That(output, Is.EqualTo("""
                charging overtaken
                refunding payment-1
                overtaken: try again
                charging second-lock
                second-lock: failed
                charging paid
                paid: yours
                paid: yours
                late: sold to someone else

                """));
        }

        [Test]
        public async Task TheCompilerRefusesAnAcquireWithoutAwaitOrWithWaitAsync()
        {
            string output = await Run("""
                using Ticketing;
                await using Broker broker = Broker.FromEnvironment();
                var times = new AcquireOptions(TimeSpan.Zero, TimeSpan.FromSeconds(30));
                using var one = broker.AcquireAsync("a", times);
                using var set = ((IBroker)broker).AcquireSetAsync(["b"], times);
                await broker.AcquireSetAsync(["c"], times).WaitAsync(TimeSpan.FromSeconds(1));
                await ((IBroker)broker).AcquireAsync("d", times).WaitAsync(TimeSpan.FromSeconds(1));
                """, Serve(ScriptedServer.GrantAll()));

            // CS1674: the type is not disposable. CS1061: the type has no such method.
            Assert.That(
                Regex.Matches(output, @"\((\d+),\d+\): error (\w+)").Select(error => $"{error.Groups[1]} {error.Groups[2]}"),
                Is.EquivalentTo(new[] { "4 CS1674", "5 CS1674", "6 CS1061", "7 CS1061" }),
                output);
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
