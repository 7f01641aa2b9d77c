using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>A closing broker waits for the withdrawal of an acquire that is lost just as its caller stops waiting.</summary>
    [TestFixture]
    [NonParallelizable]
    public sealed class LateWithdrawalTests : BrokerFixture
    {
        private static readonly TimeSpan Wait = TimeSpan.FromSeconds(1);
        private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

        [TestCase(false)]
        [TestCase(true)]
        public async Task ALossAfterTheAnswerGraceIsWithdrawnBeforeTheBrokerCloses(bool isLong)
        {
            ScriptedServer server = Serve(request => { });
            Broker broker = Connect(server.Address);
            await broker.ReadyAsync(Patience);

            var times = new AcquireOptions(Wait, TimeSpan.FromSeconds(30));
            Task<Ticket> call = broker.AcquireAsync("k", isLong ? times.WithWaitMax(Wait) : times).AsTask();

            // A blocked loop stands for a pause after which the reader wakes up before the timers do.
            var resume = new TaskCompletionSource<bool>();
            Loop.Shared.Post(_ => resume.Task.Wait(), null);
            try
            {
                await ScriptedServer.Until(() => !server.Requests.IsEmpty, "the acquire");
                await Task.Delay(Wait + Limits.AnswerGrace + TimeSpan.FromSeconds(0.1));

                server.Script(ScriptedServer.ConfirmReleases);
                Array.ForEach(server.Peers.ToArray(), peer => peer.Close());
                await ScriptedServer.Until(() => server.Peers.Count == 4, "new connections");
            }
            finally
            {
                resume.SetResult(true);
            }

            await Fails(ErrorCode.Indeterminate, () => call);
            await broker.CloseAsync();

            Received acquire = server.Requests.First();
            Assert.That(server.Requests.Any(request => request.Withdraws(acquire)));
        }

        [Test]
        public void AnEndedSessionReportsItsLostAcquireBeforeItHandsBackALaterWithdrawal()
        {
            ScriptedServer server = Serve(request => request.Peer.Close());
            var settings = new Settings(new BrokerOptions(server.Address));
            var lookup = new NameLookup("127.0.0.1", Dns.GetHostAddresses, Limits.Lookup);
            Link link = new Dialer(settings.Endpoints[0], settings, lookup, slot => { }).Dial(CancellationToken.None);
            var session = new Session(link, 0, settings.WallClock, new NoOwner());

            var ends = new List<string>();
            var acquire = new BareAcquire(end => ends.Add($"acquire {end}"));
            session.Submit(acquire);
            Assert.Catch<IOException>(session.Serve);

            session.Submit(new Withdrawal(acquire, session.Nonce, () => ends.Add("withdrawal")));
            session.EndRequests();
            session.Submit(new Withdrawal(acquire, session.Nonce, () => ends.Add("last withdrawal")));

            Assert.That(ends, Is.EqualTo(new[] { "acquire Lost", "withdrawal", "last withdrawal" }));
        }

        private sealed class BareAcquire : Request
        {
            private readonly Action<End> ended;

            internal BareAcquire(Action<End> ended)
                : base(RequestKind.Acquire, new[] { new[] { (byte)'k' } })
            {
                this.ended = ended;
            }

            internal override int Frame(Span<byte> room, TimeSpan now) => Protocol.Acquire(room, Id, 1, 30, Keys);

            protected override void Ended(End end, Reply reply) => ended(end);
        }

        private sealed class NoOwner : Session.IOwner
        {
            public string Address => "the server";

            public void Leaderless(Reply reply)
            {
            }

            public void Announced(byte slot, bool isItself)
            {
            }

            public void SilentSince(TimeSpan since)
            {
            }
        }
    }
}
