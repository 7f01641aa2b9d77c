using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of settings from a URL and from the environment.</summary>
    [TestFixture]
    public sealed class UrlTests
    {
        private const string Secret = "s3cr3t";
        private const string Token = Secret + "-0123456789-abcdef";
        private const int Seed = 5225;

        private static readonly string[] Alphabet =
            "az09%@:/?#&=+,[]'\" \t\\ä€".Select(next => next.ToString()).Append("\U0001F512").ToArray();

        [Test]
        public void EveryCaseOfTheTable()
        {
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(Path.Combine(VectorTests.Folder(), "inputs", "urls.json")));
            Assert.That(table.RootElement.GetProperty("secret").GetString(), Is.EqualTo(Secret));
            int count = 0;
            foreach (JsonElement one in table.RootElement.GetProperty("cases").EnumerateArray())
            {
                string? Variable(string name) =>
                    one.GetProperty("environment").TryGetProperty(name, out JsonElement value) ? value.GetString() : null;
                BrokerOptions Read() => one.TryGetProperty("url", out JsonElement url)
                    ? new BrokerOptions().WithUrl(url.GetString()!)
                    : new BrokerOptions().WithEnvironment(Variable);

                if (one.GetProperty("expect").GetString() == "ok")
                {
                    var expected = one.GetProperty("settings").EnumerateObject().ToDictionary(
                        setting => setting.Name,
                        setting => setting.Name == "addresses" ? string.Join(',', setting.Value.EnumerateArray()) : setting.Value.GetString());
                    Assert.That(SettingsOf(Read()), Is.EquivalentTo(expected), one.ToString());
                }
                else
                {
                    Refuses(() => Broker.Connect(Read()), one.GetProperty("says").EnumerateArray().Select(part => part.GetString()!).ToArray());
                }

                count++;
            }

            Assert.That(count, Is.EqualTo(table.RootElement.GetProperty("case_count").GetInt32()));
        }

        [Test]
        public void AHugeUrlOrVariableIsRefusedByItsLength()
        {
            string huge = new string('a', 65_537);
            Refuses(() => new BrokerOptions().WithUrl(huge), "longer than 65536 bytes");
            Refuses(
                () => new BrokerOptions().WithEnvironment(name => name == "TICKETING_ADDRESSES" ? huge : null),
                "TICKETING_ADDRESSES: it is longer than 65536 bytes");
        }

        [Test]
        public void SettingsSurviveTheirUrlAndNoMutationShowsTheToken()
        {
            var random = new Random(Seed);
            int refused = 0;
            for (int round = 0; round < 2000; round++)
            {
                var settings = new Dictionary<string, string>();
                string url = RandomUrl(random, settings);
                Assert.That(SettingsOf(new BrokerOptions().WithUrl(url)), Is.EquivalentTo(settings), $"seed {Seed}: {url}");
                for (int count = random.Next(1, 4); count > 0; count--)
                {
                    int at = random.Next(url.Length);
                    url = url.Remove(at, Math.Min(random.Next(3), url.Length - at)).Insert(at, Text(random, random.Next(2)));
                }

                try
                {
                    SettingsOf(new BrokerOptions().WithUrl(url));
                }
                catch (InvalidInputException refusal)
                {
                    Assert.That(refusal.Message + refusal.InnerException, Does.Not.Contain(Secret), $"seed {Seed}: {url}");
                    refused++;
                }
            }

            Assert.That(refused, Is.InRange(500, 1999), $"seed {Seed}");
        }

        [Test]
        public void ATokenFileGivesATokenOfTheServer()
        {
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(Path.Combine(VectorTests.Folder(), "auth", "token-files.json")));
            var cases = table.RootElement.GetProperty("cases").EnumerateArray().Where(one => one.TryGetProperty("client_outcomes", out _)).ToList();
            Assert.That(cases, Is.Not.Empty);

            string path = Path.GetTempFileName();
            string Outcome()
            {
                try
                {
                    byte[] token = Valid(new BrokerOptions().WithUrl("ticketing://a?token_file=" + Escaped(path))).Token;
                    return Convert.ToHexString(token).ToLowerInvariant();
                }
                catch (InvalidInputException)
                {
                    return "reject";
                }
            }

            try
            {
                foreach (JsonElement one in cases)
                {
                    File.WriteAllBytes(path, Convert.FromHexString(one.GetProperty("hex").GetString()!));
                    var outcomes = one.GetProperty("client_outcomes").EnumerateArray().Select(outcome => outcome.GetString());
                    Assert.That(outcomes, Does.Contain(Outcome()), one.ToString());
                }
            }
            finally
            {
                File.Delete(path);
            }
        }

        [Test]
        public void ATokenFileIsReadAsPeopleSaveIt()
        {
            string path = Path.GetTempFileName();
            byte[] Read() => Valid(new BrokerOptions().WithUrl("ticketing://a?token_file=" + Escaped(path))).Token;
            try
            {
                foreach (string text in new[] { "{0}", "{0}\n", "# new\r\n\r\n \t\"{0}\" \r\nolder-0123456789abcdef", "\r'{0}'\r" })
                {
                    foreach (Encoding encoding in new[] { Texts.Strict, Encoding.UTF8 })
                    {
                        File.WriteAllText(path, string.Format(text, Token), encoding);
                        Assert.That(Encoding.UTF8.GetString(Read()), Is.EqualTo(Token));
                    }
                }

                File.WriteAllText(path, Token.PadRight(262_144, '\n'));
                Assert.That(Read(), Has.Length.EqualTo(Token.Length));
                (string, string)[] faults =
                    { ("# none\n", "no token"), (Secret, "6 bytes"), ("ÿþa\0", "UTF-16"), (Token.PadRight(262_145), "256 KiB") };
                foreach ((string text, string fault) in faults)
                {
                    File.WriteAllBytes(path, text.Select(next => (byte)next).ToArray());
                    Refuses(() => Read(), path, fault);
                }
            }
            finally
            {
                File.Delete(path);
            }

            Refuses(() => Read(), "TICKETING_TOKEN_FILE");
        }

        [Test]
        [NonParallelizable]
        public async Task ARelativeTokenFileIsReadAgainAfterTheDirectoryHasChanged()
        {
            using ScriptedServer server = new ScriptedServer(ScriptedServer.GrantAll()) { Token = Token + "-new" }.Start();
            string path = Path.GetTempFileName();
            string original = Environment.CurrentDirectory;
            try
            {
                File.WriteAllText(path, Token);
                Environment.CurrentDirectory = Path.GetTempPath();
                await using Broker broker = Broker.Connect(new BrokerOptions().WithEnvironment(name => name switch
                {
                    "TICKETING_ADDRESSES" => server.Address,
                    "TICKETING_TOKEN_FILE" => Path.GetFileName(path),
                    _ => null,
                }));
                Environment.CurrentDirectory = AppContext.BaseDirectory;

                File.WriteAllText(path, server.Token);
                await broker.ReadyAsync(TimeSpan.FromSeconds(10));
            }
            finally
            {
                Environment.CurrentDirectory = original;
                File.Delete(path);
            }
        }

        [Test]
        public void OptionsMayCompleteAUrlButNotContradictIt()
        {
            const string Plain = "ticketing://" + Token + "@a";
            Assert.That(Valid(new BrokerOptions("a:5225") { PendingCountMax = 3 }.WithToken(Token + "\n").WithUrl(Plain)).PendingCountMax, Is.EqualTo(3));
            Refuses(() => Broker.FromUrl(Plain, options => options.WithToken(Token + "x")), "Token");
            Refuses(() => Broker.FromUrl(Plain, options => options.Addresses.Add("b")), "Addresses");
            Refuses(() => Broker.FromUrl(Plain, options => options.Tls = TlsOptions.SystemRoots()), "Tls");

            const string Secure = "ticketings://a,b,c?server_name=locks";
            var rest = new BrokerOptions { Fingerprint = new string('F', 64), Tls = TlsOptions.SystemRoots() };
            Assert.That(Valid(rest.WithToken(Token).WithUrl(Secure)).Tls!.ServerName, Is.EqualTo("locks"));
            Refuses(() => Broker.FromUrl(Secure, options => options.Tls = TlsOptions.Insecure()), "Tls");
            Refuses(() => Broker.FromUrl(Secure, options => options.Tls = TlsOptions.SystemRoots().WithServerName("b")), "ServerName");
            Assert.That(Valid(new BrokerOptions("localhost:7").WithEnvironment(name => null)).Endpoints.Single().Port, Is.EqualTo(7));
        }

        [Test]
        public void NoTextShowsTheToken()
        {
            const string Url = "ticketing://" + Token + "@127.0.0.1";
            Refuses(() => Broker.Connect(new BrokerOptions(Url)), "FromUrl");
            Refuses(() => Broker.Connect(new BrokerOptions(Token + "@a", "b", "c")), "FromUrl");
            Refuses(() => new BrokerOptions().WithEnvironment(name => name == "TICKETING_ADDRESSES" ? Url : null), "TICKETING_ADDRESSES");
            Refuses(() => Broker.FromUrl("ticketing://" + Token), "without a token");
            BrokerOptions options = new BrokerOptions().WithUrl(Url);
            Assert.That($"{options} {options.Origin} {JsonSerializer.Serialize(options)}", Does.Not.Contain(Secret));
        }

        private static Settings Valid(BrokerOptions options) => new Settings(options.Completed());

        /// <summary>In the form of the table.</summary>
        private static Dictionary<string, string> SettingsOf(BrokerOptions options)
        {
            Target target = options.Origin!.Checked();
            var settings = new Dictionary<string, string?>
            {
                ["addresses"] = string.Join(',', target.AddressesOrDefault),
                ["tls"] = (target.Tls ?? TlsMode.Off).ToString().ToLowerInvariant().Replace("verified", "system"),
                ["fingerprint"] = target.Fingerprint,
                ["token"] = target.Token is null ? null : Encoding.UTF8.GetString(target.Token),
                ["token_file"] = target.TokenFile,
                ["ca"] = target.Ca,
                ["server_name"] = target.ServerName,
            };
            return settings.Where(pair => pair.Value != null).ToDictionary(pair => pair.Key, pair => pair.Value!);
        }

        private static string RandomUrl(Random random, Dictionary<string, string> settings)
        {
            string[] hosts = { "a-b_c.example", "10.0.0.1", "[fe80::1]" };
            string[] addresses = Enumerable.Range(0, 1 + (2 * random.Next(3)))
                .Select(index => $"{hosts[random.Next(3)]}:{(random.Next(2) == 0 ? 5225 : random.Next(1, 65_536))}")
                .ToArray();
            bool hasTls = random.Next(2) == 0;
            string[] names = { random.Next(2) == 0 ? "token" : "token_file", "ca", "server_name" };
            foreach (string name in names.Take(hasTls ? 3 : 1).Where(name => random.Next(4) > 0))
            {
                string text = Text(random, 8);
                settings[name] = name == "token" ? Token + text : name == "server_name" ? Regex.Replace(text, "[\\s'\"]", "_") : text;
            }

            if (addresses.Length > 1)
            {
                settings["fingerprint"] = string.Concat(Enumerable.Range(0, 8).Select(index => random.Next().ToString("x8")));
            }

            string query = string.Join(
                '&', settings.Where(pair => pair.Key != "token").OrderBy(pair => random.Next()).Select(pair => $"{pair.Key}={Escaped(pair.Value)}"));
            settings["addresses"] = string.Join(',', addresses);
            settings["tls"] = !hasTls ? "off" : settings.ContainsKey("ca") ? "ca" : "system";
            return (hasTls ? "ticketings://" : "ticketing://")
                + (settings.TryGetValue("token", out string? token) ? Escaped(token) + "@" : "")
                + string.Join(',', addresses.Select(address => address.EndsWith(":5225") ? address[..^5] : address))
                + "?" + query;
        }

        private static string Text(Random random, int length) =>
            string.Concat(Enumerable.Range(0, length).Select(index => Alphabet[random.Next(Alphabet.Length)]));

        private static string Escaped(string text) =>
            string.Concat(Encoding.UTF8.GetBytes(text).Select(
                next => next <= ' ' || next > '~' || "%/?#&".Contains((char)next) ? $"%{next:X2}" : $"{(char)next}"));

        private static void Refuses(TestDelegate call, params string[] parts)
        {
            InvalidInputException refusal = Assert.Throws<InvalidInputException>(call, string.Join(", ", parts))!;
            Assert.That(parts.Where(part => !refusal.Message.Contains(part)), Is.Empty, refusal.Message);
            Assert.That(refusal.ToString(), Does.Not.Contain(Secret));
        }
    }
}
