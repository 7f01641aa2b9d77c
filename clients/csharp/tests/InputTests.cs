using System;
using System.Text;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of values as people save and type them.</summary>
    [TestFixture]
    public sealed class InputTests
    {
        private const string Secret = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

        [Test]
        public void ATokenLosesOneLineEnd()
        {
            const string Token = " 0123456789abcd\n";
            foreach (string end in new[] { "\n", "\r\n", "\r" })
            {
                var settings = new Settings(new BrokerOptions("localhost").WithToken(Token + end));
                Assert.That(Encoding.UTF8.GetString(settings.Token), Is.EqualTo(Token));
            }

            Refuses("15 bytes", () => new Settings(new BrokerOptions("localhost").WithToken(Token)));
        }

        [Test]
        public void ATokenGivenAsAPathIsHidden()
        {
            foreach (string path in new[] { Secret, "k8Qz/" + Secret, "/dev/null/" + Secret, Secret + new string('x', 5000) })
            {
                HidesSecret("TICKETING_TOKEN_FILE", () => Broker.FromUrl("ticketing://127.0.0.1?token_file=" + path));
            }
        }

        [Test]
        public void AKeyGivenAsAPathIsHidden() =>
            HidesSecret("(hidden: ", () => TlsOptions.CaFile($"-----BEGIN PRIVATE KEY-----\nMIGH{Secret}\n-----END PRIVATE KEY-----\n"));

        [Test]
        public void TheErrorOfALimitNamesTheWayBeyondIt()
        {
            Refuses("WithWaitMax", () => new AcquireOptions(TimeSpan.FromSeconds(256), TimeSpan.FromSeconds(30)));
            Refuses("a long hold with WithHoldMax", () => new AcquireOptions(TimeSpan.Zero, TimeSpan.FromMinutes(5)));
            Refuses("Broker.KeyForName", () => Keys.Checked("uploads/Q3 report.pdf"));
            Assert.That(new ClientCapacityException().Message, Does.EndWith(nameof(BrokerOptions.PendingCountMax)));
        }

        [Test]
        public void AKeyInAMessageIsEscaped() =>
            Refuses("\"a\\u000a\\u007f\\u0085\\u202eü\"", () => Keys.Checked("a\n\u007f\u0085\u202eü"));

        private static void HidesSecret(string says, TestDelegate call)
        {
            string withCauses = Assert.Throws<InvalidInputException>(call)!.ToString();
            Assert.That(withCauses, Does.Not.Contain(Secret));
            Assert.That(withCauses, Does.Contain(says));
        }

        private static void Refuses(string part, TestDelegate call) =>
            Assert.That(Assert.Throws<InvalidInputException>(call)!.Message, Does.Contain(part));
    }
}
