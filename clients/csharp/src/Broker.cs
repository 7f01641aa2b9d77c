using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// A client of one server or cluster. It connects in the background, and reconnects until it is closed. Any number
    /// of callers can share it. Close it with <see cref="CloseAsync"/> before the program ends: otherwise, releases in the
    /// background may be lost, and these locks end with their leases.
    /// </summary>
    /// <remarks>
    /// A broker has two threads for each connection, and one for its listener. If the program drops it, it keeps them until the
    /// garbage collector finds it, and no ticket, call or unconfirmed release is left. A broker that its own listener refers to is
    /// never found.
    /// </remarks>
    public sealed class Broker : IBroker, IAsyncDisposable, IDisposable
    {
        private readonly Router router;
        private readonly PendingWork work = new PendingWork();
        private readonly Releaser releaser;
        private readonly Events? events;
        private readonly SemaphoreSlim permits;
        private readonly WaitWarning warning;
        private readonly DropWatch dropWatch;
        private readonly CancellationTokenSource closing = new CancellationTokenSource();
        private readonly object gate = new object();
        private Task? closed;

        private Broker(BrokerOptions options)
        {
            var settings = new Settings(options);
            events = options.Listener is null ? null : new Events(options.Listener);
            router = new Router(settings, events);
            releaser = new Releaser(router, work, events);
            permits = new SemaphoreSlim(settings.PendingCountMax);
            warning = options.WaitWarning ?? new WaitWarning();
            Domain = options.Fingerprint?.Trim().ToLowerInvariant() ?? "single";
            dropWatch = new DropWatch(this);
        }

        internal string Domain { get; }

        /// <summary>Whether nothing is under way. A release goes to the background before its work ends, hence this order.</summary>
        internal bool IsIdle => work.IsIdle && !releaser.HasUnwanted;

        /// <summary>Creates a broker. It connects in the background.</summary>
        /// <param name="options">The servers and how to connect to them.</param>
        /// <returns>The broker.</returns>
        /// <exception cref="InvalidInputException">An option or <c>TICKETING_CLIENT_NAME</c> is invalid.</exception>
        public static Broker Connect(BrokerOptions options) =>
            new Broker(options?.Completed() ?? throw new ArgumentNullException(nameof(options)));

        /// <summary>Creates a broker for a URL, as <see cref="BrokerOptions.WithUrl"/> describes it.</summary>
        /// <param name="url">The URL.</param>
        /// <param name="configure">Sets further options.</param>
        /// <returns>The broker. It connects in the background.</returns>
        /// <exception cref="InvalidInputException">The URL, a file that it names or an option is invalid.</exception>
        public static Broker FromUrl(string url, Action<BrokerOptions>? configure = null) =>
            Configured(new BrokerOptions().WithUrl(url), configure);

        /// <summary>Creates a broker for <c>TICKETING_URL</c>, as <see cref="BrokerOptions.WithEnvironment"/> describes it.</summary>
        /// <param name="configure">Sets further options.</param>
        /// <returns>The broker. It connects in the background.</returns>
        /// <exception cref="InvalidInputException">A variable, a file that it names or an option is invalid.</exception>
        public static Broker FromEnvironment(Action<BrokerOptions>? configure = null) =>
            Configured(new BrokerOptions().WithEnvironment(), configure);

        /// <summary>
        /// Turns any name, such as a path or a URL, into a key. It escapes space, LF, CR, <c>%</c> and <c>#</c>, and shortens a
        /// long name with its hash. This changes some valid keys too, so all programs that use such a key must adopt it together.
        /// </summary>
        /// <param name="name">Any text.</param>
        /// <returns>A key of at most 124 bytes, which is the same in the clients of all languages.</returns>
        /// <exception cref="InvalidInputException">The name is empty or not valid Unicode.</exception>
        public static string KeyForName(string name) => Keys.ForName(name ?? throw new ArgumentNullException(nameof(name)));

        /// <summary>
        /// Waits until a connection is usable. Acquires do not need this call: they wait for a connection themselves.
        /// </summary>
        /// <param name="timeout">The longest time to wait.</param>
        /// <param name="cancellationToken">Cancels the call.</param>
        /// <returns>A task that completes when a connection is usable.</returns>
        /// <exception cref="UnauthorizedException">The server refused the token.</exception>
        /// <exception cref="NotConnectedException">No connection is usable after the timeout.</exception>
        /// <exception cref="ClosedException">The broker is closed.</exception>
        public Task ReadyAsync(TimeSpan timeout, CancellationToken cancellationToken = default) => Loop.Shared.Run(async () =>
        {
            ThrowIfClosed();
            bool isEndless = timeout == Timeout.InfiniteTimeSpan || timeout.TotalMilliseconds > uint.MaxValue;
            if (timeout.TotalMilliseconds <= -1 && !isEndless)
            {
                throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "give 0 or more, or Timeout.InfiniteTimeSpan");
            }

            using (var enough = CancellationTokenSource.CreateLinkedTokenSource(closing.Token, cancellationToken))
            {
                Task usable = router.UntilUsable(enough.Token);
                await (isEndless ? usable : Within(usable, timeout));
                enough.Cancel();
            }

            cancellationToken.ThrowIfCancellationRequested();
            ThrowIfClosed();
            if (router.AnyUsable)
            {
                return;
            }

            throw router.Refused ? (TicketingException)new UnauthorizedException(router.TokenHasColon) : router.NotConnected();
        });

        /// <summary>
        /// Acquires one key. Callers get the lock in the order of their requests, and the calls of one thread make theirs
        /// in order. The lock is not reentrant. After an <c>await</c>, look at <see cref="Ticket.LeaseEnd"/> before you begin
        /// the work, because the lease runs while your code waits for a thread.
        /// </summary>
        /// <param name="key">1–128 bytes of UTF-8 without space, LF and CR.</param>
        /// <param name="options">The wait, the lease and the work budget.</param>
        /// <param name="cancellationToken">Cancels the call. Its request is withdrawn in the background.</param>
        /// <returns>The ticket. Dispose it to release the lock.</returns>
        /// <exception cref="TicketingException">The class says what is known about the lock.</exception>
        /// <exception cref="OperationCanceledException">The call was cancelled. The lock is not held.</exception>
        public Task<Ticket> AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken = default) =>
            Start(new[] { Keys.Checked(key) }, options, cancellationToken);

        /// <summary>Acquires up to 16 keys under one token: all of them or none.</summary>
        /// <param name="keys">The keys. Order and duplicates do not matter.</param>
        /// <param name="options">The wait, the lease and the work budget.</param>
        /// <param name="cancellationToken">Cancels the call. Its request is withdrawn in the background.</param>
        /// <returns>The ticket. Dispose it to release the lock.</returns>
        /// <exception cref="TicketingException">The class says what is known about the lock.</exception>
        /// <exception cref="OperationCanceledException">The call was cancelled. The lock is not held.</exception>
        public Task<Ticket> AcquireSetAsync(
            IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken = default) =>
            Start(Keys.CheckedSet(keys), options, cancellationToken);

        /// <summary>Does some work while it holds the lock on one key, and releases the lock.</summary>
        /// <param name="key">1–128 bytes of UTF-8 without space, LF and CR.</param>
        /// <param name="options">The wait, the lease and the work budget.</param>
        /// <param name="work">The work. Its ticket has the fencing token and the end of the lease.</param>
        /// <param name="cancellationToken">Cancels the acquire.</param>
        /// <returns>A task that completes when the work is done and the release has ended.</returns>
        /// <exception cref="LeaseEndedException">The work returned after the lease had ended, and had not released the lock in time.</exception>
        /// <exception cref="TicketingException">The lock was not acquired. The class says what is known about it.</exception>
        /// <exception cref="OperationCanceledException">
        /// The acquire was cancelled, or the work threw this exception, as it does when <see cref="Ticket.LeaseEnd"/> stops it.
        /// </exception>
        public async Task WithLockAsync(
            string key, AcquireOptions options, Func<Ticket, Task> work, CancellationToken cancellationToken = default)
        {
            Ticket ticket = await AcquireAsync(key, options, cancellationToken).ConfigureAwait(false);
            await ticket.Hold(work).ConfigureAwait(false);
        }

        /// <summary>Does some work while it holds the locks on up to 16 keys, and releases them.</summary>
        /// <param name="keys">The keys. Order and duplicates do not matter.</param>
        /// <param name="options">The wait, the lease and the work budget.</param>
        /// <param name="work">The work. Its ticket has the fencing token and the end of the lease.</param>
        /// <param name="cancellationToken">Cancels the acquire.</param>
        /// <returns>A task that completes when the work is done and the release has ended.</returns>
        /// <exception cref="LeaseEndedException">The work returned after the lease had ended, and had not released the locks in time.</exception>
        /// <exception cref="TicketingException">The locks were not acquired. The class says what is known about them.</exception>
        /// <exception cref="OperationCanceledException">
        /// The acquire was cancelled, or the work threw this exception, as it does when <see cref="Ticket.LeaseEnd"/> stops it.
        /// </exception>
        public async Task WithLockSetAsync(
            IEnumerable<string> keys,
            AcquireOptions options,
            Func<Ticket, Task> work,
            CancellationToken cancellationToken = default)
        {
            Ticket ticket = await AcquireSetAsync(keys, options, cancellationToken).ConfigureAwait(false);
            await ticket.Hold(work).ConfigureAwait(false);
        }

        /// <summary>
        /// Refuses new acquires and withdraws pending ones. Then it waits up to 5 s for that and for releases, also for those
        /// that begin in the meantime, and closes all connections. Locks that are still held end with their leases. Idempotent.
        /// </summary>
        /// <returns>A task that completes when the broker has closed.</returns>
        public Task CloseAsync()
        {
            lock (gate)
            {
                dropWatch.Stop();
                return closed ??= Loop.Shared.Run(Close);
            }
        }

        /// <summary>Calls <see cref="CloseAsync"/>.</summary>
        /// <returns>A task that completes when the broker has closed.</returns>
        public ValueTask DisposeAsync() => new ValueTask(CloseAsync());

        /// <summary>
        /// Calls <see cref="CloseAsync"/> and waits for it. Prefer <see cref="DisposeAsync"/>, which blocks no thread.
        /// </summary>
        public void Dispose() => CloseAsync().GetAwaiter().GetResult();

        Task<ITicket> IBroker.AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken) =>
            Widened(AcquireAsync(key, options, cancellationToken));

        Task<ITicket> IBroker.AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken) =>
            Widened(AcquireSetAsync(keys, options, cancellationToken));

        Task IBroker.WithLockAsync(string key, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
            WithLockAsync(key, options, work, cancellationToken);

        Task IBroker.WithLockSetAsync(
            IEnumerable<string> keys, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
            WithLockSetAsync(keys, options, work, cancellationToken);

        private static Task<ITicket> Widened(Task<Ticket> acquire) => Loop.Shared.Run<ITicket>(async () => await acquire);

        private static Broker Configured(BrokerOptions options, Action<BrokerOptions>? configure)
        {
            configure?.Invoke(options);
            return Connect(options);
        }

        private Task<Ticket> Start(byte[][] keys, AcquireOptions options, CancellationToken cancellationToken)
        {
            if (options is null)
            {
                throw new ArgumentNullException(nameof(options));
            }

            TimeSpan begin = Clock.Now;
            Task<Ticket> acquire = Loop.Shared.Run(() => Acquire(keys, options, cancellationToken));
            return events?.Report(keys, begin, acquire) ?? acquire;
        }

        private async Task<Ticket> Acquire(byte[][] keys, AcquireOptions options, CancellationToken cancellationToken)
        {
            ThrowIfClosed();
            work.Begin();
            try
            {
                if (!permits.Wait(0))
                {
                    throw new ClientCapacityException();
                }

                var acquire = new Acquire(router, releaser, warning, permits, keys, options, closing.Token, cancellationToken);
                Grant grant = await acquire.Run();
                _ = acquire.Hold?.Keep(work, closing.Token);
                return new Ticket(this, releaser, keys, grant, acquire.Hold, options.Budget);
            }
            finally
            {
                work.End();
            }
        }

        private async Task Close()
        {
            TimeSpan bound = Clock.Now + Limits.Close;
            // This wakes the pending calls. None of their code runs here.
            closing.Cancel();
            work.End();
            await Within(work.Settled, Limits.ReleaseWindow);
            Task disconnected = router.Close();
            releaser.Close();
            // Without connections, the rest ends too, unless the program's listener blocks.
            await Within(disconnected, bound - Clock.Now);
            await Within(work.Settled, bound - Clock.Now);
        }

        /// <summary>Completes with the task, or after the time.</summary>
        private static async Task Within(Task task, TimeSpan time)
        {
            if (!task.IsCompleted)
            {
                using var bell = new Bell();
                task.GetAwaiter().OnCompleted(bell.Ring);
                await bell.Wait(time);
            }
        }

        private void ThrowIfClosed()
        {
            if (closing.IsCancellationRequested)
            {
                throw new ClosedException();
            }
        }
    }
}
