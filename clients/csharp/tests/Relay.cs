using System;
using System.Collections.Concurrent;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;

namespace Ticketing.Tests
{
    /// <summary>Passes connections on to a loopback port until the process ends, and can cut them. It needs no thread of the pool.</summary>
    internal sealed class Relay
    {
        private readonly TcpListener listener = new TcpListener(IPAddress.Loopback, 0);
        private readonly ConcurrentQueue<Socket> accepted = new ConcurrentQueue<Socket>();

        internal Relay(int serverPort)
        {
            listener.Start();
            InBackground(() =>
            {
                for (;;)
                {
                    Socket client = listener.AcceptSocket();
                    var server = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                    server.Connect(IPAddress.Loopback, serverPort);
                    accepted.Enqueue(client);
                    InBackground(() => Copy(client, server));
                    InBackground(() => Copy(server, client));
                }
            });
        }

        internal int Port => ((IPEndPoint)listener.LocalEndpoint).Port;

        internal void Cut()
        {
            for (int count = accepted.Count; count > 0 && accepted.TryDequeue(out Socket? client); count--)
            {
                client.Dispose();
            }
        }

        private static void InBackground(ThreadStart work) => new Thread(work) { IsBackground = true }.Start();

        private static void Copy(Socket from, Socket to)
        {
            using (to)
            {
                try
                {
                    to.NoDelay = true;
                    new NetworkStream(from).CopyTo(new NetworkStream(to));
                }
                catch (Exception cut) when (cut is IOException || cut is SocketException || cut is ObjectDisposedException)
                {
                    // The other direction has ended first.
                }
            }
        }
    }
}
