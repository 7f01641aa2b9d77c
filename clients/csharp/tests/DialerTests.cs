using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of a new connection.</summary>
    [TestFixture]
    public sealed class DialerTests : BrokerFixture
    {
        private static readonly IPAddress Other = IPAddress.Parse("127.0.0.2");

        [Test]
        public void TcpFindsOutSoonThatAnIdleConnectionIsLost()
        {
            using ScriptedServer server = new ScriptedServer(ScriptedServer.GrantAll()).Start();
            Link link = Dial(server, IPAddress.Loopback);
            using Socket socket = link.Socket;
            Assert.That(socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive), Is.Not.Zero);
            Assert.That(socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime), Is.EqualTo(20));
            Assert.That(socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval), Is.EqualTo(5));
            Assert.That(socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount), Is.EqualTo(3));
        }

        [Test]
        public void AnAddressThatDropsPacketsDoesNotHoldUpTheNext()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            using var full = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            full.Bind(new IPEndPoint(Other, server.Port));
            // The system drops packets for a listener whose backlog is full.
            full.Listen(0);
            using var filler = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            filler.Connect(full.LocalEndPoint!);
            TimeSpan begin = Clock.Now;
            using Socket socket = Dial(server, Other, IPAddress.Loopback).Socket;
            Assert.That(Clock.Now - begin, Is.InRange(Limits.AddressDelay / 2, Limits.Connect / 2));
        }

        [Test]
        public void SixteenAddressesAreTried()
        {
            ScriptedServer server = Serve(ScriptedServer.GrantAll());
            IPAddress[] addresses = Enumerable.Repeat(Other, 16).Append(IPAddress.Loopback).ToArray();
            Assert.Throws<IOException>(() => Dial(server, addresses));
            Dial(server, addresses[1..]).Socket.Dispose();
        }

        [Test]
        public async Task ASlowLookupServesTheNextAttempt()
        {
            var answer = new TaskCompletionSource<IPAddress[]>();
            int count = 0;
            IPAddress[] Resolve(string host)
            {
                Interlocked.Increment(ref count);
                return answer.Task.Result;
            }

            var lookup = new NameLookup("locks.test", Resolve, TimeSpan.FromMilliseconds(20));
            Assert.Throws<IOException>(() => lookup.Find(CancellationToken.None));
            Assert.Throws<IOException>(() => lookup.Find(CancellationToken.None));
            Assert.That(lookup.IsUnderWay);
            answer.SetResult(new[] { Other });
            await ScriptedServer.Until(() => !lookup.IsUnderWay, "the end of the lookup");
            Assert.That(lookup.Find(CancellationToken.None), Is.EqualTo(new[] { Other }));
            Assert.That(count, Is.EqualTo(1));
        }

        private static Link Dial(ScriptedServer server, params IPAddress[] addresses)
        {
            var settings = new Settings(new BrokerOptions("localhost:" + server.Port));
            var lookup = new NameLookup("localhost", host => addresses, Limits.Lookup);
            return new Dialer(settings.Endpoints[0], settings, lookup, slot => { }).Dial(CancellationToken.None);
        }
    }
}
