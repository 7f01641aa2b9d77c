using System;
using System.IO;
using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of certificates over TLS 1.2 and 1.3.</summary>
    [TestFixture(SslProtocols.Tls12)]
    [TestFixture(SslProtocols.Tls13)]
    public sealed class TlsTests
    {
        private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
        private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";
        private const string UnknownCa = "TLS: the server's certificate is from a CA that this client doesn't trust; ";
        private const string Intermediate = "; also check that the server sends any intermediate certificate";
        private const string CheckCa = UnknownCa + "check the file that ca= names, and restart this program if that file has changed" + Intermediate;

        private static readonly TimeSpan HandshakeTimeMax = TimeSpan.FromSeconds(60);

        private readonly SslProtocols version;
        private string folder = "";
        private X509Certificate2? leaf;
        private X509Certificate2? clientLeaf;

        public TlsTests(SslProtocols version)
        {
            this.version = version;
        }

        [OneTimeSetUp]
        public void MakeCertificates()
        {
            folder = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
            Directory.CreateDirectory(folder);
            using X509Certificate2 ca = Authority("ca");
            Write("ca", ca);
            leaf = Leaf(ca, ServerAuthentication);
            clientLeaf = Leaf(ca, ClientAuthentication);
        }

        [OneTimeTearDown]
        public void Remove() => Directory.Delete(folder, true);

        [Test]
        public async Task ATrustedAuthorityWithTheIssuersNameButAnotherKeyIsUnknown() =>
            Assert.That(await AttemptWithVectors("intermediate", "by-namesake"), Does.EndWith(CheckCa));

        [Test]
        public async Task AnotherHostNameIsRefused()
        {
            TlsOptions tls = TlsOptions.CaFile(Pem("ca")).WithServerName("elsewhere.test");
            string wrong = "TLS: the server's certificate is for a different name; ";
            Assert.That(await Attempt(tls), Does.StartWith("NotConnected").And.Contains(wrong));
        }

        [Test]
        public async Task ACertificateForClientsIsRefused()
        {
            string untrusted = "TLS: the server's certificate is not trusted: ";
            string outcome = await Attempt(TlsOptions.CaFile(Pem("ca")), clientLeaf);
            Assert.That(outcome, Does.StartWith("NotConnected").And.Contains(untrusted));
        }

        [Test]
        public async Task AnExpiredSelfSignedCertificateAsksForARestart() => Assert.That(
            await AttemptWithVectors("self-signed-expired", "self-signed-expired"),
            Does.Contain("; restart this program after changing its CA file"));

        [Test]
        public void ACaFileMayBeSavedInManyWays()
        {
            const string Key = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
            const string Damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
            string pem = File.ReadAllText(Pem("ca")).Replace("\r", "");
            byte[][] files =
            {
                System.Text.Encoding.UTF8.GetBytes("\ufeff" + Key + Damaged + "a comment\n" + pem.Trim().Replace("\n", "\n\ufeff")),
                System.Text.Encoding.Unicode.GetBytes("\ufeff" + pem.Replace("\n", "\r")),
                System.Text.Encoding.BigEndianUnicode.GetBytes("\ufeff" + pem.Replace("\n", " \r\n\r\n\t")),
            };
            foreach (byte[] saved in files)
            {
                File.WriteAllBytes(Pem("saved"), saved);
                Assert.That(CaCertificates.Read(Pem("saved")), Is.EqualTo(CaCertificates.Read(Pem("ca"))));
            }

            File.WriteAllText(Pem("saved"), Damaged);
            var failure = Assert.Throws<InvalidInputException>(() => TlsOptions.CaFile(Pem("saved")));
            Assert.That(failure!.Message, Does.Contain("damaged"));
        }

        private static X509Certificate2 Authority(string name)
        {
            using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var request = new CertificateRequest("CN=" + name, key, HashAlgorithmName.SHA256);
            request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
            return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(2));
        }

        private static X509Certificate2 Leaf(X509Certificate2 ca, string usage)
        {
            using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var request = new CertificateRequest("CN=leaf", key, HashAlgorithmName.SHA256);
            var names = new SubjectAlternativeNameBuilder();
            names.AddDnsName("locks.test");
            names.AddIpAddress(IPAddress.Loopback);
            request.CertificateExtensions.Add(names.Build());
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(new OidCollection { new Oid(usage) }, false));
            using X509Certificate2 signed = request.Create(
                ca, DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddDays(1), new byte[] { 1, 2, 3 });
            using X509Certificate2 withKey = signed.CopyWithPrivateKey(key);
            return X509CertificateLoader.LoadPkcs12(withKey.Export(X509ContentType.Pfx), null);
        }

        private void Write(string name, X509Certificate2 certificate)
        {
            string body = Convert.ToBase64String(certificate.RawData, Base64FormattingOptions.InsertLineBreaks);
            string pem = "-----BEGIN CERTIFICATE-----\n" + body + "\n-----END CERTIFICATE-----\n";
            File.WriteAllText(Pem(name), pem, Encoding.ASCII);
        }

        private string Pem(string name) => Path.Combine(folder, name + ".pem");

        private async Task<string> AttemptWithVectors(string trusted, string presented)
        {
            static string Input(string name) => Path.Combine(VectorTests.Folder(), "inputs", "certificates", name);
            using var withKey = X509Certificate2.CreateFromPemFile(Input(presented + ".pem"), Input("server.key"));
            using var certificate = X509CertificateLoader.LoadPkcs12(withKey.Export(X509ContentType.Pfx), null);
            return await Attempt(TlsOptions.CaFile(Input(trusted + ".pem")).WithServerName("locks.example"), certificate);
        }

        /// <summary>Returns "ok", or the error's name and message.</summary>
        private async Task<string> Attempt(TlsOptions tls, X509Certificate2? certificate = null)
        {
            using var server = new ScriptedServer(ScriptedServer.GrantAll()) { Certificate = certificate ?? leaf, Protocols = version };
            server.Start();
            var first = new FirstHandshake();
            await using Broker broker = Broker.Connect(new BrokerOptions(server.Address) { Tls = tls, Listener = first });
            await Task.WhenAny(first.Ended, Task.Delay(HandshakeTimeMax));
            try
            {
                await broker.ReadyAsync(TimeSpan.FromMilliseconds(1));
                var times = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(30));
                await (await broker.AcquireAsync("k", times)).DisposeAsync();
                return "ok";
            }
            catch (TicketingException failure)
            {
                return $"{failure.Code}: {failure.Message}";
            }
        }

        /// <summary>The first handshake of a process loads the TLS library, which takes seconds on a busy machine.</summary>
        private sealed class FirstHandshake : BrokerListener
        {
            private readonly TaskCompletionSource<bool> ended =
                new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);

            internal Task Ended => ended.Task;

            public override void Connected(string address) => ended.TrySetResult(true);

            public override void Disconnected(string address, string reason) => ended.TrySetResult(false);
        }
    }
}
