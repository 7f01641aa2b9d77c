using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>An open connection after its handshake.</summary>
    internal sealed class Link
    {
        internal Link(Socket socket, Stream stream, byte[] nonce, byte slot)
        {
            Socket = socket;
            Stream = stream;
            Nonce = nonce;
            Slot = slot;
        }

        internal Socket Socket { get; }

        /// <summary>The socket's stream, or TLS over it.</summary>
        internal Stream Stream { get; }

        /// <summary>The nonce of the server's hello.</summary>
        internal byte[] Nonce { get; }

        /// <summary>The node's slot (its index in the cluster) from the server's hello, or 255 for a single server.</summary>
        internal byte Slot { get; }

        /// <summary>
        /// Wakes the calls that are blocked on the socket. This doesn't wait for their threads, so it is safe to call on the
        /// shared event loop, which must not block.
        /// </summary>
        internal void Interrupt()
        {
            try
            {
                Socket.Shutdown(SocketShutdown.Both);
            }
            catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
            {
                // The socket isn't connected, so there is nothing to shut down.
            }

            if (OperatingSystem.IsWindows())
            {
                // On Windows, a shutdown doesn't interrupt a call that is already blocked.
                Socket.Dispose();
            }
        }

        /// <summary>Whether bytes have arrived that were not read yet.</summary>
        internal bool HasUnreadBytes()
        {
            try
            {
                return Socket.Available > 0;
            }
            catch (Exception closed) when (closed is SocketException || closed is ObjectDisposedException)
            {
                return false;
            }
        }
    }

    /// <summary>
    /// Connects to one address: name lookup, TCP, TLS and the handshake, all with timeouts. It uses blocking calls, because a
    /// socket that has been used asynchronously depends on the thread pool from then on.
    /// </summary>
    internal sealed class Dialer
    {
        internal const string StillConnecting = "the wait ended while the connection was still being made; wait longer";

        private const string IssuerHint =
            "; if both do, .NET may be waiting for an issuer URL in the server's certificate: give the server its whole chain, "
            + "and add the root CA to the CA file, or to the system's store if you use none";

        private const string NoVerdict =
            "the server closed the connection without a result; it has reached its connection limit or is stopping: check its log";

        private readonly Endpoint endpoint;
        private readonly Settings settings;
        private readonly NameLookup lookup;
        private readonly Action<byte> checkSlot;

        /// <summary>Whether the current attempt is waiting for a hello without TLS, and the attempt before it got none.</summary>
        private volatile bool isSilent;

        /// <summary>Whether the first byte of a hello has arrived in the latest attempt.</summary>
        private bool isGreeted;

        /// <param name="endpoint">The address.</param>
        /// <param name="settings">The broker's settings.</param>
        /// <param name="lookup">Finds the addresses of the host.</param>
        /// <param name="checkSlot">Called with the slot in the server's hello. It throws to refuse the connection.</param>
        internal Dialer(Endpoint endpoint, Settings settings, NameLookup lookup, Action<byte> checkSlot)
        {
            this.endpoint = endpoint;
            this.settings = settings;
            this.lookup = lookup;
            this.checkSlot = checkSlot;
        }

        /// <summary>
        /// Describes what the current connection attempt is waiting for, or returns <c>null</c> if there is nothing to add to
        /// <paramref name="lastFailure"/>, which is <c>null</c> during the first attempt.
        /// </summary>
        internal string? Awaited(string? lastFailure) =>
            lookup.IsUnderWay ? "the name is still being looked up; if the lookup stays slow, check the name servers"
            : isSilent ? (lastFailure is null ? Reasons.SilentSoFar : Reasons.Silent)
            : lastFailure is null ? StillConnecting
            : null;

        internal Link Dial(CancellationToken closing)
        {
            bool wasGreeted = isGreeted;
            isGreeted = false;

            if (settings.Tls != null)
            {
                SystemStore.Load(closing);
            }

            IPAddress[] addresses = lookup.Find(closing);
            Socket socket = Race(new Queue<IPAddress>(addresses.Take(Limits.AddressCountMax)), closing);

            string slow = "no handshake within 10 s; check that both sides use TLS or neither" + (settings.Tls is null ? "" : IssuerHint);
            TimeSpan began = Clock.Now;
            try
            {
                // A server that sent its hello last time doesn't expect TLS, so the last failure is the better explanation.
                isSilent = settings.Tls is null && !wasGreeted;
                return Within(Limits.Handshake, slow, socket, ShakeHands, closing);
            }
            catch (IOException failure) when (settings.Tls is null && !isGreeted && Clock.Now - began >= Limits.PromptClose)
            {
                throw new IOException(Reasons.Silent, failure);
            }
            finally
            {
                isSilent = false;
            }
        }

        /// <summary>
        /// Returns a socket to whichever address accepts first. The attempts overlap: the next one starts after a short delay, or
        /// as soon as an earlier one fails.
        /// </summary>
        private Socket Race(Queue<IPAddress> addresses, CancellationToken closing)
        {
            using var race = CancellationTokenSource.CreateLinkedTokenSource(closing);
            CancellationToken early = race.Token;
            var attempts = new List<Task<Socket>>();
            Exception last = new IOException("the host has no address");

            try
            {
                while (addresses.Count + attempts.Count > 0)
                {
                    closing.ThrowIfCancellationRequested();
                    if (addresses.TryDequeue(out IPAddress? address))
                    {
                        attempts.Add(OwnThread.Run("dial", () => Connect(address, early)));
                    }

                    int index = Task.WaitAny(attempts.ToArray(), addresses.Count > 0 ? Limits.AddressDelay : Timeout.InfiniteTimeSpan);
                    if (index < 0)
                    {
                        continue;
                    }

                    Task<Socket> ended = attempts[index];
                    attempts.Remove(ended);
                    if (ended.IsCompletedSuccessfully)
                    {
                        return ended.Result;
                    }

                    last = ended.Exception?.InnerException ?? last;
                }

                throw last;
            }
            finally
            {
                race.Cancel();
                attempts.ForEach(Discard);
            }
        }

        /// <summary>Closes the socket of an attempt that has lost the race, even if it has connected.</summary>
        private static void Discard(Task<Socket> attempt) =>
            attempt.ContinueWith(ended => (ended.Exception is null ? ended.Result : null)?.Dispose(), TaskContinuationOptions.ExecuteSynchronously);

        private Socket Connect(IPAddress address, CancellationToken early)
        {
            try
            {
                const string Slow = "no connection within 5 s; check the address and the firewalls in between";
                var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
                return Within(Limits.Connect, Slow, socket, to => Connect(to, address), early);
            }
            catch (SocketException failure) when (failure.SocketErrorCode == SocketError.ConnectionRefused && settings.HasDefaultAddress)
            {
                throw new IOException(Reasons.NobodyAtDefault, failure);
            }
            catch (SocketException failure)
            {
                throw new IOException($"{failure.Message}; check the address, and that the server is running", failure);
            }
        }

        private Socket Connect(Socket socket, IPAddress address)
        {
            KeepAlive(socket);
            socket.Connect(new IPEndPoint(address, endpoint.Port));
            return socket;
        }

        private static void KeepAlive(Socket socket)
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            try
            {
                socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, Limits.KeepAliveIdleSeconds);
                socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, Limits.KeepAliveIntervalSeconds);
                socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, Limits.KeepAliveCount);
            }
            catch (SocketException)
            {
                // Older systems lack these options, and use their default keepalive timing.
            }
        }

        private Link ShakeHands(Socket socket)
        {
            Stream stream = new NetworkStream(socket);
            if (settings.Tls != null)
            {
                stream = settings.Tls.Secure(stream, endpoint.Host);
            }

            var hello = new byte[Handshake.HelloSize];
            try
            {
                stream.ReadExactly(hello.AsSpan(0, 1));
                isGreeted = true;
                isSilent = false;
                stream.ReadExactly(hello.AsSpan(1));
            }
            catch (EndOfStreamException)
            {
                throw new EndOfStreamException("handshake: the server closed the connection; check that both sides use TLS or neither");
            }

            byte[] token = settings.Token;
            byte[] proof = Handshake.Prove(hello, settings.Identity, token);
            checkSlot(Handshake.Slot(hello));
            stream.Write(proof);

            Handshake.CheckVerdict(ReadVerdict(stream), token);
            return new Link(socket, stream, Handshake.Nonce(hello), Handshake.Slot(hello));
        }

        /// <summary>
        /// Runs a blocking step with a timeout, and closes the socket if the step fails, times out or is cancelled. A timeout
        /// throws an <see cref="IOException"/> with the given message.
        /// </summary>
        private static T Within<T>(
            TimeSpan time, string message, Socket socket, Func<Socket, T> step, CancellationToken closing)
        {
            TimeSpan end = Clock.Now + time;
            using var watchdog = new Alarm(socket.Dispose);
            watchdog.Set(time);

            using (closing.Register(watchdog.Call))
            {
                try
                {
                    return step(socket);
                }
                catch (Exception failure)
                {
                    socket.Dispose();
                    if (Clock.Now >= end && !(failure is ProofRefused))
                    {
                        throw new IOException(message, failure);
                    }

                    throw;
                }
            }
        }

        private static byte ReadVerdict(Stream stream)
        {
            try
            {
                var verdict = new byte[1];
                stream.ReadExactly(verdict);
                return verdict[0];
            }
            catch (IOException closed)
            {
                throw new IOException(NoVerdict, closed);
            }
        }
    }
}
