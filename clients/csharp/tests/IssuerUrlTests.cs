using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Net.Http;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of certificates that contain a URL from which .NET can download their issuer.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    public sealed class IssuerUrlTests : BrokerFixture
    {
        /// <summary>The URL points here. Unless a test accepts its connections, a download gets no answer.</summary>
        private readonly TcpListener issuerSite = new TcpListener(IPAddress.Loopback, 0);

        private readonly Dictionary<string, X509Certificate2> certificates = new Dictionary<string, X509Certificate2>();
        private readonly string caFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        private readonly DateTimeOffset now = DateTimeOffset.UtcNow;

        [SetUp]
        public void MakeCertificates()
        {
            // Otherwise a proxy in the environment would get the downloads.
            HttpClient.DefaultProxy = new WebProxy();
            issuerSite.Start();

            certificates["other"] = Issue(null, isAuthority: true);
            certificates["root"] = Issue(null, isAuthority: true);
            certificates["intermediate"] = Issue(certificates["root"], isAuthority: true);
            certificates["server"] = Issue(certificates["intermediate"], isAuthority: false);
        }

        [TearDown]
        public void Remove()
        {
            issuerSite.Stop();
            File.Delete(caFile);
        }

        [TestCase("root", true)]
        [TestCase("intermediate", true)]
        [TestCase("intermediate", false)]
        [TestCase("server", false)]
        public void NothingIsDownloadedIfTheChainReachesTheCaFile(string trusted, bool sendsIntermediate)
        {
            Dial(Trusting(trusted), sendsIntermediate);
            Assert.That(issuerSite.Pending(), Is.False);
        }

        [Test]
        public void NothingIsDownloadedWithoutVerification()
        {
            Dial(TlsOptions.Insecure(), sendsIntermediate: false);
            Assert.That(issuerSite.Pending(), Is.False);
        }

        [Test]
        public void AMissingIntermediateIsDownloaded()
        {
            Releaser.IgnoreFailure(OwnThread.Run("test", () => AnswerDownloads("intermediate")));
            Assert.DoesNotThrow(() => Dial(Trusting("root"), sendsIntermediate: false));
        }

        [Test]
        public void ADownloadedRootIsNotTrusted()
        {
            Releaser.IgnoreFailure(OwnThread.Run("test", () => AnswerDownloads("intermediate", "root")));
            var failure = Assert.Throws<AuthenticationException>(() => Dial(Trusting("other"), sendsIntermediate: false));
            Assert.That(failure!.Message, Does.Contain("from a CA that this client doesn't trust"));
        }

        [Test]
        public void SignaturesAreCheckedInAChainWithoutItsRoot()
        {
            using X509Certificate2 namesake = Issue(null, isAuthority: true, certificates["intermediate"].Subject);
            certificates["server"] = Issue(namesake, isAuthority: false);
            Assert.Throws<AuthenticationException>(() => Dial(Trusting("intermediate"), sendsIntermediate: true));
        }

        [Test]
        public void ADownloadThatOutlastsTheHandshakeIsNamedInTheError()
        {
            var failure = Assert.Throws<IOException>(() => Dial(Trusting("root"), sendsIntermediate: false));
            Assert.That(failure!.Message, Does.Contain("issuer URL").And.Contains("CA file"));
        }

        /// <summary>Without an issuer, the certificate is a root. Names are unique, because the system may cache what it downloads.</summary>
        private X509Certificate2 Issue(X509Certificate2? issuer, bool isAuthority, string? subject = null)
        {
            using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var request = new CertificateRequest(subject ?? $"CN={Guid.NewGuid()}", key, HashAlgorithmName.SHA256);
            request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
            if (issuer is null)
            {
                return request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
            }

            var names = new SubjectAlternativeNameBuilder();
            names.AddIpAddress(IPAddress.Loopback);
            request.CertificateExtensions.Add(names.Build());
            string url = $"http://{issuerSite.LocalEndpoint}/{issuer.Thumbprint}.cer";
            request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(null, new[] { url }));

            using X509Certificate2 signed = request.Create(issuer, now.AddDays(-1), now.AddDays(1), new byte[] { 1 });
            using X509Certificate2 withKey = signed.CopyWithPrivateKey(key);
            return X509CertificateLoader.LoadPkcs12(withKey.Export(X509ContentType.Pfx), null);
        }

        private TlsOptions Trusting(string name)
        {
            File.WriteAllText(caFile, certificates[name].ExportCertificatePem());
            return TlsOptions.CaFile(caFile);
        }

        /// <summary>Answers one request with each of these certificates, in order.</summary>
        private void AnswerDownloads(params string[] names)
        {
            foreach (string name in names)
            {
                using TcpClient client = issuerSite.AcceptTcpClient();
                using var request = new StreamReader(client.GetStream());
                while (!string.IsNullOrEmpty(request.ReadLine()))
                {
                    // Closing with unread headers would reset the connection.
                }

                byte[] body = certificates[name].RawData;
                client.GetStream().Write(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {body.Length}\r\n\r\n"));
                client.GetStream().Write(body);
            }
        }

        /// <summary>Makes one connection to a new server, and throws if the handshake fails.</summary>
        private void Dial(TlsOptions tls, bool sendsIntermediate)
        {
            ScriptedServer server = Keep(new ScriptedServer(ScriptedServer.GrantAll()) { Certificate = certificates["server"] });
            if (sendsIntermediate)
            {
                server.Intermediates.Add(certificates["intermediate"]);
            }

            var settings = new Settings(new BrokerOptions(server.Start().Address) { Tls = tls });
            var lookup = new NameLookup("127.0.0.1", host => new[] { IPAddress.Loopback }, Limits.Lookup);
            new Dialer(settings.Endpoints[0], settings, lookup, slot => { }).Dial(CancellationToken.None).Socket.Dispose();
        }
    }
}
