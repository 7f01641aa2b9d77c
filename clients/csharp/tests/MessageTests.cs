using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Errors say what the client knows about their cause.</summary>
    [TestFixture]
    [FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
    [Parallelizable(ParallelScope.Children)]
    public sealed class MessageTests : BrokerFixture
    {
        private const string Overrun = " ended before the work did, so another client may have held the key; ";

        private static readonly AcquireOptions Brief = new AcquireOptions(TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(4));

        [Test]
        public void LeaseEndedWithoutDetailsNamesEveryCause()
        {
            Assert.That(
                new LeaseEndedException().Message,
                Is.EqualTo(
                    "the lease" + Overrun + "if the work needs more time, ask for a longer lease or hold; "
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

        [Test]
        public void InsufficientLeaseBlamesTheLeaseOnlyWithABudget()
        {
            Broker broker = ConfirmingRenewals(0);
            string Failure(AcquireOptions times) => Assert.ThrowsAsync<InsufficientLeaseException>(() => broker.AcquireAsync("k", times))!.Message;

            Assert.That(
                Failure(Brief.WithHoldMax(TimeSpan.FromMinutes(1))),
                Is.EqualTo("the lease ran out before this process could use the lock, as after a pause; retry, with a longer lease if this recurs"));

            TimeSpan lease = TimeSpan.FromSeconds(4);
            Assert.That(
                Failure(new AcquireOptions(TimeSpan.FromSeconds(20), lease, budget: lease - TimeSpan.FromTicks(1))),
                Is.EqualTo("the lock was granted with too little lease left and is being released; ask for a longer lease"));
        }

        [TestCase(0, 0, "the lease of 4 s" + Overrun + "ask for a longer lease")]
        [TestCase(5, int.MaxValue, "the long hold of 5 s" + Overrun + "raise holdMax")]
        [TestCase(60, 1, "the long hold" + Overrun + "a renewal failed or an operator freed it, so look for the key in the server's log")]
        public async Task LeaseEndedSaysHowTheLockEnded(int holdSeconds, int renewalCount, string expected)
        {
            AcquireOptions times = holdSeconds == 0 ? Brief : Brief.WithHoldMax(TimeSpan.FromSeconds(holdSeconds));
            Task call = ConfirmingRenewals(renewalCount)
                .WithLockAsync("k", times, ticket => Task.WhenAny(Task.Delay(Timeout.Infinite, ticket.LeaseEnd)));

            await Task.WhenAny(call);

            Assert.That(call.Exception?.InnerException, Is.TypeOf<LeaseEndedException>().With.Message.EqualTo(expected));
        }

        private static Link Dial(EndPoint target, Settings settings)
        {
            var lookup = new NameLookup("127.0.0.1", Dns.GetHostAddresses, Limits.Lookup);
            return new Dialer(Endpoint.Parse(target.ToString()!), settings, lookup, slot => { }).Dial(CancellationToken.None);
        }

        /// <summary>Connects to a server that confirms the first renewals, and answers later ones with "not held".</summary>
        private Broker ConfirmingRenewals(int count)
        {
            int seen = 0;
            Action<Received> grant = ScriptedServer.GrantAll();
            ScriptedServer server = Serve(request =>
            {
                if (request.Op == 'G' && Interlocked.Increment(ref seen) > count)
                {
                    request.Peer.Reply('N', request.RequestId);
                }
                else
                {
                    grant(request);
                }
            });
            return Connect(server.Address);
        }
    }
}
