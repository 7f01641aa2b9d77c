using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the name that a broker tells its servers.</summary>
    [TestFixture]
    [NonParallelizable]
    public sealed class ClientNameTests
    {
        private const string Variable = "TICKETING_CLIENT_NAME";

        [Test]
        public void EveryCaseOfTheTableAsAVariable()
        {
            string path = Path.Combine(VectorTests.Folder(), "inputs", "client-names.json");
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(path));
            JsonElement cases = table.RootElement.GetProperty("cases");
            Assert.That(cases.GetArrayLength(), Is.EqualTo(table.RootElement.GetProperty("case_count").GetInt32()));
            foreach (JsonElement one in cases.EnumerateArray())
            {
                string value = one.GetProperty("value").GetString()!;
                string expect = one.GetProperty("expect").GetString()!;
                if (expect == "invalid")
                {
                    Refuses(Variable, value, () => Chosen(variable: value));
                }
                else
                {
                    string? name = expect == "off" ? null : one.GetProperty("name").GetString();
                    Assert.That(Chosen(variable: value), Is.EqualTo(name), one.ToString());
                }
            }
        }

        [Test]
        public void ALoneSurrogateIsRefused() => Refuses("ClientName", "a\ud800", () => Chosen(option: "a\ud800"));

        [Test]
        public void TheOptionWinsEvenOverAnInvalidVariable([Values("other", "off", "")] string variable) =>
            Assert.That(Chosen("billing", variable), Is.EqualTo("billing"));

        [Test]
        public void EveryConstructorReadsTheVariableOfTheProcess()
        {
            string? before = Environment.GetEnvironmentVariable(Variable);
            Environment.SetEnvironmentVariable(Variable, "billing");
            try
            {
                Assert.That(NameOf(new BrokerOptions("localhost")), Is.EqualTo("billing"));
                Assert.That(NameOf(new BrokerOptions().WithUrl("ticketing://localhost")), Is.EqualTo("billing"));
                Assert.That(NameOf(new BrokerOptions().WithEnvironment()), Is.EqualTo("billing"));
                Assert.That(Chosen(variable: null), Is.EqualTo("billing"));
                Assert.That(Chosen(variable: "given"), Is.EqualTo("given"));
            }
            finally
            {
                Environment.SetEnvironmentVariable(Variable, before);
            }
        }

        [Test]
        public void AProcessIsNamedByItsHostItsIdAndItsProgram()
        {
            using Process process = Process.GetCurrentProcess();
            Assert.That(Chosen(), Is.EqualTo($"{Dns.GetHostName()}/{process.Id}/Ticketing.Tests.dll"));
        }

        [Test]
        public void TheDefaultIsCutBetweenCharacters()
        {
            static string Locks(int count) => string.Concat(Enumerable.Repeat("\U0001F512", count));
            Assert.That(
                ClientNames.Default(() => "h" + Locks(20), () => "42", () => Locks(20)),
                Is.EqualTo($"h{Locks(15)}/42/{Locks(7)}"));
            Assert.That(
                ClientNames.Default(() => new string('h', 65), () => "42", () => "\ud800" + new string('p', 26)),
                Is.EqualTo(new string('h', 64) + "/42/\ufffd" + new string('p', 25)));
        }

        [Test]
        public void AnUnknownPartOfTheDefaultIsADash() => Assert.That(
            ClientNames.Default(() => "", () => throw new PlatformNotSupportedException(), () => "job"), Is.EqualTo("-/-/job"));

        private static string? NameOf(BrokerOptions options) => new Settings(options.Completed()).ClientName;

        private static string? Chosen(string? option = null, string? variable = null) =>
            NameOf(new BrokerOptions { ClientName = option }.WithEnvironment(name => name == Variable ? variable : null));

        private static void Refuses(string source, string value, TestDelegate call)
        {
            string message = Assert.Throws<InvalidInputException>(call)!.Message;
            Assert.That(message, Does.Contain(source).And.Contain("off to send no name"));
            Assert.That(value.Length > 0 && message.Contains(value), Is.False, message);
        }
    }
}
