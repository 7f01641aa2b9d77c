using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Errors say what the client knows about their cause.</summary>
    [TestFixture]
    [Parallelizable(ParallelScope.Children)]
    public sealed class MessageTests
    {
        [Test]
        public void LeaseEndedWithoutDetailsNamesEveryCause()
        {
            Assert.That(
                new LeaseEndedException().Message,
                Is.EqualTo(
                    "the lease ended before the work did, so another client may have held the key; "
                    + "if the work needs more time, ask for a longer lease or hold; "
                    + "if a long hold ended early, a renewal failed or an operator freed it, so look for the key in the server's log"));
        }

        [TestCase(null, true)]
        [TestCase("ticketing://127.0.0.1", false)]
        public void OnlyAnAddressThatNobodyGaveIsCalledTheDefault(string? url, bool isDefault)
        {
            var settings = new Settings(new BrokerOptions().WithEnvironment(name => name == "TICKETING_URL" ? url : null).Completed());

            // A port that is bound but not listening stands in for the default port, which a real server may be using.
            using var bound = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            bound.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            var failure = Assert.Throws<IOException>(() => Dial(bound.LocalEndPoint!, settings));

            string text = "nothing is listening on this address, which is the default because no URL was given; set TICKETING_URL to your server's URL";
            Assert.That(failure!.Message == text, Is.EqualTo(isDefault), failure.Message);
        }

        [TestCase(0, "handshake: the server closed the connection; check that both sides use TLS or neither")]
        [TestCase(2, Reasons.Silent)]
        public void OnlyAServerThatClosesAfterAWaitHasSentNothing(int waitSeconds, string reason)
        {
            using var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            Releaser.IgnoreFailure(OwnThread.Run("test", () =>
            {
                using Socket accepted = listener.AcceptSocket();
                Thread.Sleep(TimeSpan.FromSeconds(waitSeconds));
            }));

            var settings = new Settings(new BrokerOptions(listener.LocalEndpoint.ToString()!));
            Assert.That(Assert.Catch<IOException>(() => Dial(listener.LocalEndpoint, settings))!.Message, Is.EqualTo(reason));
        }

        private static Link Dial(EndPoint target, Settings settings)
        {
            var lookup = new NameLookup("127.0.0.1", Dns.GetHostAddresses, Limits.Lookup);
            return new Dialer(Endpoint.Parse(target.ToString()!), settings, lookup, slot => { }).Dial(CancellationToken.None);
        }
    }
}
