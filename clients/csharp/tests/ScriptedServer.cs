using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.Tests
{
    /// <summary>A received request. The token is that of <c>R</c> and <c>G</c>.</summary>
    internal sealed class Received
    {
        private readonly byte[] body;

        internal Received(Peer peer, char op, byte[] body)
        {
            Peer = peer;
            Op = op;
            this.body = body;
            RequestId = BinaryPrimitives.ReadUInt64BigEndian(body);
            Token = op == 'R' || op == 'G' ? BinaryPrimitives.ReadUInt64BigEndian(body.AsSpan(8)) : 0;
        }

        internal Peer Peer { get; }

        internal char Op { get; }

        internal ulong RequestId { get; }

        internal ulong Token { get; }

        internal bool IsNote => Op == 'R' && body[16] == ' ';

        internal bool IsName => Op == 'R' && body[16] == '\n';

        /// <summary>The wait of an <c>A</c>, in seconds.</summary>
        internal byte Wait => body[8];

        /// <summary>The key of an <c>A</c>.</summary>
        internal string Key => Encoding.UTF8.GetString(body, 10, body.Length - 10);

        /// <summary>Whether this is the withdrawal of that acquire.</summary>
        internal bool Withdraws(Received acquire)
        {
            string key = "\0" + string.Concat(acquire.Peer.Nonce.Select(digits => digits.ToString("x2")));
            return Op == 'R' && Token == acquire.RequestId && Encoding.ASCII.GetString(body, 16, body.Length - 16) == key;
        }
    }

    /// <summary>The server's end of a connection.</summary>
    internal sealed class Peer
    {
        private readonly TcpClient client;
        private readonly Stream stream;

        internal Peer(TcpClient client, Stream stream, int index, byte[] nonce)
        {
            this.client = client;
            this.stream = stream;
            Index = index;
            Nonce = nonce;
        }

        internal int Index { get; }

        internal byte[] Nonce { get; }

        internal bool IsClosed { get; private set; }

        internal void Reply(char op, ulong requestId, params byte[] rest)
        {
            var frame = new byte[11 + rest.Length];
            frame[0] = (byte)op;
            frame[2] = (byte)(8 + rest.Length);
            BinaryPrimitives.WriteUInt64BigEndian(frame.AsSpan(3), requestId);
            rest.CopyTo(frame, 11);
            stream.Write(frame, 0, frame.Length);
        }

        internal void Announce(byte leader) => stream.Write(new byte[] { (byte)'L', 0, 1, leader });

        internal void Grant(Received request, ulong token)
        {
            var bytes = new byte[8];
            BinaryPrimitives.WriteUInt64BigEndian(bytes, token);
            Reply(request.Op, request.RequestId, bytes);
        }

        internal void Close()
        {
            IsClosed = true;
            client.Dispose();
        }
    }

    /// <summary>A test server. It performs the handshake and passes every request to the test's script.</summary>
    internal sealed class ScriptedServer : IDisposable
    {
        private readonly TcpListener listener;
        private volatile Action<Received> script;

        internal ScriptedServer(Action<Received> script)
        {
            this.script = script;
            listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
        }

        internal ConcurrentQueue<Received> Requests { get; } = new ConcurrentQueue<Received>();

        /// <summary>These are no <see cref="Requests"/>, and the server answers them itself.</summary>
        internal ConcurrentQueue<Received> Notes { get; } = new ConcurrentQueue<Received>();

        internal bool AnswersNames { get; set; } = true;

        internal bool AnswersNotes { get; set; } = true;

        internal ConcurrentQueue<Peer> Peers { get; } = new ConcurrentQueue<Peer>();

        internal int Port => ((IPEndPoint)listener.LocalEndpoint).Port;

        internal string Address => "127.0.0.1:" + Port;

        internal string Token { get; set; } = "";

        internal byte Slot { get; set; } = 255;

        internal byte[] Fingerprint { get; set; } = Identity.Single().Fingerprint;

        internal X509Certificate2? Certificate { get; set; }

        internal X509Certificate2Collection Intermediates { get; } = new X509Certificate2Collection();

        internal SslProtocols Protocols { get; set; }

        public void Dispose()
        {
            listener.Stop();
            foreach (Peer peer in Peers)
            {
                peer.Close();
            }
        }

        /// <summary>Grants every acquire with the next token, and confirms every release.</summary>
        internal static Action<Received> GrantAll()
        {
            long next = 0;
            return request =>
            {
                if (request.Op == 'A' || request.Op == 'S')
                {
                    request.Peer.Grant(request, (ulong)Interlocked.Increment(ref next));
                }
                else
                {
                    request.Peer.Reply(request.Op, request.RequestId);
                }
            };
        }

        /// <summary>Confirms every release and withdrawal, and answers no acquire.</summary>
        internal static void ConfirmReleases(Received request)
        {
            if (request.Op == 'R' || request.Op == 'G')
            {
                request.Peer.Reply(request.Op, request.RequestId);
            }
        }

        internal static async Task Until(Func<bool> condition, string what)
        {
            var watch = System.Diagnostics.Stopwatch.StartNew();
            while (!condition())
            {
                if (watch.Elapsed > TimeSpan.FromSeconds(10))
                {
                    throw new TimeoutException("did not happen in time: " + what);
                }

                await Task.Delay(2);
            }
        }

        internal ScriptedServer Start()
        {
            _ = Accept();
            return this;
        }

        internal void Script(Action<Received> next) => script = next;

        private async Task Accept()
        {
            try
            {
                for (int index = 0; ; index++)
                {
                    TcpClient client = await listener.AcceptTcpClientAsync();
                    _ = Task.Run(() => Serve(client, index));
                }
            }
            catch (Exception closed) when (closed is ObjectDisposedException || closed is SocketException || closed is InvalidOperationException)
            {
                // The test has ended.
            }
        }

        private async Task Serve(TcpClient client, int index)
        {
            try
            {
                Stream stream = client.GetStream();
                if (Certificate != null)
                {
                    var secured = new SslStream(stream);
                    await secured.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
                    {
                        ServerCertificateContext = SslStreamCertificateContext.Create(Certificate, Intermediates, offline: true),
                        EnabledSslProtocols = Protocols,
                    });
                    stream = secured;
                }

                var nonce = new byte[16];
                RandomNumberGenerator.Fill(nonce);
                var peer = new Peer(client, stream, index, nonce);
                Peers.Enqueue(peer);
                byte mode = (byte)(Slot == 255 ? 0 : 1);
                stream.Write(Join(Encoding.ASCII.GetBytes("TCKCLI3\0"), new byte[] { 0, 3, mode, Slot }, nonce));
                byte[] proof = await Read(stream, 32);
                bool accepted = proof.AsSpan().SequenceEqual(Proof(mode, nonce));
                stream.Write(new[] { (byte)(accepted ? 1 : 0) });
                while (accepted)
                {
                    byte[] head = await Read(stream, 3);
                    var request = new Received(peer, (char)head[0], await Read(stream, (head[1] << 8) | head[2]));
                    if (request.IsName)
                    {
                        if (AnswersNames)
                        {
                            peer.Reply('E', request.RequestId, 1);
                        }

                        continue;
                    }

                    if (request.IsNote)
                    {
                        Notes.Enqueue(request);
                        if (AnswersNotes)
                        {
                            peer.Reply('E', request.RequestId, 1);
                        }

                        continue;
                    }

                    // A test that has seen the request may set another script, which is for later ones.
                    Action<Received> current = script;
                    Requests.Enqueue(request);
                    current(request);
                }
            }
            catch (Exception ended) when (ended is IOException || ended is ObjectDisposedException || ended is AuthenticationException)
            {
                // The client or the test has closed the connection.
            }
            finally
            {
                client.Dispose();
            }
        }

        private byte[] Proof(byte mode, byte[] nonce)
        {
            using var hmac = new HMACSHA256(Encoding.UTF8.GetBytes(Token));
            byte[] domain = Encoding.ASCII.GetBytes("TCK/CLIENT/AUTH3");
            return hmac.ComputeHash(Join(domain, new byte[] { 0, 3, mode }, Fingerprint, new[] { Slot }, nonce));
        }

        private static byte[] Join(params byte[][] parts)
        {
            using var all = new MemoryStream();
            foreach (byte[] part in parts)
            {
                all.Write(part);
            }

            return all.ToArray();
        }

        private static async Task<byte[]> Read(Stream stream, int size)
        {
            var bytes = new byte[size];
            await stream.ReadExactlyAsync(bytes);
            return bytes;
        }
    }
}
