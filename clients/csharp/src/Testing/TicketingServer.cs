using System;
using System.Collections.Generic;
using System.Threading.Tasks;

namespace Ticketing.Testing
{
    /// <summary>
    /// Runs a real server or cluster for your tests, by starting <c>ticketing-server dev</c> on free loopback ports. It works
    /// with any test framework, including as an xUnit class fixture. The server stops when you dispose it or this process exits.
    /// Thread-safe.
    /// </summary>
    public sealed class TicketingServer : IDisposable, IAsyncDisposable
    {
        private static readonly TimeSpan StartTimeMax = TimeSpan.FromSeconds(30);

        private readonly ServerProcess process;
        private readonly List<Broker> brokers = new List<Broker>();
        private bool isDisposed;

        /// <summary>
        /// Starts a single server using the <c>ticketing-server</c> on the <c>PATH</c>, and waits until it grants locks.
        /// </summary>
        /// <exception cref="InvalidOperationException">The program is missing, fails or is not ready within 30 s.</exception>
        public TicketingServer()
            : this(new TicketingServerOptions())
        {
        }

        // Private, because an xUnit fixture may have only one public constructor.
        private TicketingServer(TicketingServerOptions options)
        {
            process = new ServerProcess(options);
            Url = process.AwaitUrl(StartTimeMax);
        }

        /// <summary>
        /// The server's URL, to pass to <see cref="Broker.FromUrl"/> or set as <c>TICKETING_URL</c>. It may contain a client
        /// token.
        /// </summary>
        public string Url { get; }

        /// <summary>Starts a server or a cluster, and waits until it grants locks.</summary>
        /// <param name="options">The settings.</param>
        /// <returns>The server.</returns>
        /// <exception cref="InvalidOperationException">The program is missing, fails or is not ready within 30 s.</exception>
        public static TicketingServer Start(TicketingServerOptions options) =>
            new TicketingServer(options ?? throw new ArgumentNullException(nameof(options)));

        /// <summary>Creates a broker for this server. Disposing the server closes the broker too.</summary>
        /// <param name="configure">Sets further options.</param>
        /// <returns>A new broker.</returns>
        public Broker Connect(Action<BrokerOptions>? configure = null)
        {
            lock (brokers)
            {
                Broker broker = isDisposed
                    ? throw new ObjectDisposedException(nameof(TicketingServer))
                    : Broker.FromUrl(Url, configure);
                brokers.Add(broker);
                return broker;
            }
        }

        /// <summary>
        /// Closes the brokers from <see cref="Connect"/>, stops the server and waits for it to exit. It is safe to call this more
        /// than once.
        /// </summary>
        public void Dispose()
        {
            lock (brokers)
            {
                if (!isDisposed)
                {
                    isDisposed = true;
                    try
                    {
                        brokers.ForEach(broker => broker.Dispose());
                    }
                    finally
                    {
                        process.Stop();
                    }
                }
            }
        }

        /// <summary>Calls <see cref="Dispose"/> on another thread.</summary>
        /// <returns>A task that completes when the server has ended.</returns>
        public ValueTask DisposeAsync() => new ValueTask(Task.Factory.StartNew(Dispose, TaskCreationOptions.LongRunning));
    }
}
