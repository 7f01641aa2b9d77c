using System;
using System.Collections.Generic;
using System.Threading.Tasks;

namespace Ticketing.Testing
{
    /// <summary>
    /// A real server or cluster for a test, on free loopback ports: <c>ticketing-server dev</c>. It works with any test
    /// framework, also as a class fixture of xUnit, and ends with this process at the latest. Thread-safe.
    /// </summary>
    public sealed class TicketingServer : IDisposable, IAsyncDisposable
    {
        private static readonly TimeSpan StartTimeMax = TimeSpan.FromSeconds(30);

        private readonly ServerProcess process;
        private readonly List<Broker> brokers = new List<Broker>();
        private bool isDisposed;

        /// <summary>Starts a single server from the <c>PATH</c>, and waits until it grants locks.</summary>
        /// <exception cref="InvalidOperationException">The program is missing, fails or is not ready within 30 s.</exception>
        public TicketingServer()
            : this(new TicketingServerOptions())
        {
        }

        // A fixture of xUnit must have only one public constructor.
        private TicketingServer(TicketingServerOptions options)
        {
            process = new ServerProcess(options);
            Url = process.AwaitUrl(StartTimeMax);
        }

        /// <summary>The URL, for <see cref="Broker.FromUrl"/> or as <c>TICKETING_URL</c>. It may have a token.</summary>
        public string Url { get; }

        /// <summary>Starts a server or a cluster, and waits until it grants locks.</summary>
        /// <param name="options">The settings.</param>
        /// <returns>The server.</returns>
        /// <exception cref="InvalidOperationException">The program is missing, fails or is not ready within 30 s.</exception>
        public static TicketingServer Start(TicketingServerOptions options) =>
            new TicketingServer(options ?? throw new ArgumentNullException(nameof(options)));

        /// <summary>Creates a broker that is closed with the server.</summary>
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

        /// <summary>Closes the brokers, stops the server and waits for its end. Idempotent.</summary>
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
