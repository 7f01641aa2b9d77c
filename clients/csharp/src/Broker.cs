using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// The client through which you acquire locks from one server or cluster. It connects in the background and reconnects
    /// automatically. It is thread-safe, so share one broker across the process. Close it with <c>await using</c> or
    /// <see cref="CloseAsync"/> before the program exits, or pending releases may be lost, which leaves their keys locked until
    /// the leases end.
    /// </summary>
    /// <remarks>
    /// A broker uses two threads for each connection, and one for its listener. If you drop a broker without closing it, the
    /// garbage collector closes it once no tickets, calls or unconfirmed releases are left. A broker is never collected while its
    /// own listener refers to it.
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

        /// <summary>
        /// Whether no call, release or withdrawal is in progress. The order of the checks matters, because a release joins the
        /// background retries before it stops counting as pending work.
        /// </summary>
        internal bool IsIdle => work.IsIdle && !releaser.HasBackgroundRetries;

        /// <summary>Creates a broker. It connects in the background.</summary>
        /// <param name="options">The servers and how to connect to them.</param>
        /// <returns>The broker.</returns>
        /// <exception cref="InvalidInputException">An option or <c>TICKETING_CLIENT_NAME</c> is invalid.</exception>
        public static Broker Connect(BrokerOptions options) =>
            new Broker(options?.Completed() ?? throw new ArgumentNullException(nameof(options)));

        /// <summary>
        /// Creates a broker from a URL such as <c>ticketing://TOKEN@HOST</c>. See <see cref="BrokerOptions.WithUrl"/> for the
        /// format.
        /// </summary>
        /// <param name="url">The URL.</param>
        /// <param name="configure">Sets further options.</param>
        /// <returns>The broker. It connects in the background.</returns>
        /// <exception cref="InvalidInputException">The URL, a file that it names or an option is invalid.</exception>
        public static Broker FromUrl(string url, Action<BrokerOptions>? configure = null) =>
            Configured(new BrokerOptions().WithUrl(url), configure);

        /// <summary>
        /// Creates a broker from <c>TICKETING_URL</c> and the other environment variables that
        /// <see cref="BrokerOptions.WithEnvironment"/> reads. The default address is <c>127.0.0.1:5225</c>.
        /// </summary>
        /// <param name="configure">Sets further options.</param>
        /// <returns>The broker. It connects in the background.</returns>
        /// <exception cref="InvalidInputException">A variable, a file that it names or an option is invalid.</exception>
        public static Broker FromEnvironment(Action<BrokerOptions>? configure = null) =>
            Configured(new BrokerOptions().WithEnvironment(), configure);

        /// <summary>
        /// Turns any name, such as a path or a URL, into a valid key. It escapes space, LF, CR, <c>%</c> and <c>#</c>, and
        /// shortens a long name using the name's hash. This also changes some keys that were already valid, so all programs that
        /// share such a key must switch to this function together.
        /// </summary>
        /// <param name="name">Any text.</param>
        /// <returns>A key of at most 124 bytes, which is the same in the clients of all languages.</returns>
        /// <exception cref="InvalidInputException">The name is empty or not valid Unicode.</exception>
        public static string KeyForName(string name) => Keys.ForName(name ?? throw new ArgumentNullException(nameof(name)));

        /// <summary>
        /// Waits until a connection is usable. Acquires do not need this call: they wait for a connection themselves.
        /// </summary>
        /// <param name="timeout">The longest time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
        /// <param name="cancellationToken">Cancels the call.</param>
        /// <returns>A task that completes when a connection is usable.</returns>
        /// <exception cref="UnauthorizedException">
        /// No connection is usable after the timeout, and the server refused the client token.
        /// </exception>
        /// <exception cref="NotConnectedException">No connection is usable after the timeout.</exception>
        /// <exception cref="ClosedException">The broker is closed.</exception>
        public Task ReadyAsync(TimeSpan timeout, CancellationToken cancellationToken = default) => Loop.Shared.Run(async () =>
        {
            ThrowIfClosed();

            bool isEndless = timeout == Timeout.InfiniteTimeSpan || timeout.TotalMilliseconds > uint.MaxValue;
            if (timeout.TotalMilliseconds <= -1 && !isEndless)
            {
                throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "expected 0 or more, or Timeout.InfiniteTimeSpan");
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

            throw router.Refused ? (TicketingException)router.Unauthorized() : router.NotConnected();
        });

        /// <summary>
        /// Acquires the lock on one key, or throws <see cref="LockTimeoutException"/> if it isn't granted within the wait.
        /// Waiters are served in order of arrival, and acquires started by one thread arrive in order. The lock is not reentrant.
        /// </summary>
        /// <remarks>
        /// Disposing the ticket with <c>await using</c> releases the lock, and throws <see cref="LeaseEndedException"/> if the
        /// lock was lost. That replaces any exception of your own, so prefer <see cref="WithLockAsync"/>. Check
        /// <see cref="Ticket.LeaseEnd"/> before each step, including the first, because the lease is running while your code waits
        /// for a thread.
        /// <code>
        /// var times = new AcquireOptions(wait: TimeSpan.FromSeconds(5), lease: TimeSpan.FromSeconds(30));
        /// await using Ticket ticket = await broker.AcquireAsync("order-1234", times);
        /// ticket.LeaseEnd.ThrowIfCancellationRequested();
        /// await ShipAsync(order, ticket.Token, ticket.LeaseEnd);
        /// </code>
        /// </remarks>
        /// <param name="key">1–128 bytes of UTF-8 without space, LF and CR.</param>
        /// <param name="options">How long to wait for the lock, and how long its lease lasts.</param>
        /// <param name="cancellationToken">Cancels the call. Its request is withdrawn in the background.</param>
        /// <returns>
        /// The ticket. Dispose it to release the lock. A task backs this <see cref="ValueTask{TResult}"/>, so it is safe to await
        /// it twice or to block on it.
        /// </returns>
        /// <exception cref="LockTimeoutException">The lock wasn't granted within the wait.</exception>
        /// <exception cref="TicketingException">
        /// The base class of the timeout and the other failures, such as <see cref="NotConnectedException"/>. Don't start the
        /// work after any of them.
        /// </exception>
        /// <exception cref="OperationCanceledException">The call was cancelled, and you don't hold the lock.</exception>
        public ValueTask<Ticket> AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken = default) =>
            Start(new[] { Keys.Checked(key) }, options, cancellationToken);

        /// <summary>
        /// Acquires up to 16 keys at once, either all of them or none. They share one ticket and one fencing token. Otherwise
        /// this works like <see cref="AcquireAsync"/>.
        /// </summary>
        /// <param name="keys">The keys. Order and duplicates do not matter.</param>
        /// <param name="options">How long to wait for the lock, and how long its lease lasts.</param>
        /// <param name="cancellationToken">Cancels the call. Its request is withdrawn in the background.</param>
        /// <returns>
        /// The ticket. Dispose it to release the lock. A task backs this <see cref="ValueTask{TResult}"/>, so it is safe to await
        /// it twice or to block on it.
        /// </returns>
        /// <exception cref="LockTimeoutException">The lock wasn't granted within the wait.</exception>
        /// <exception cref="TicketingException">
        /// The base class of the timeout and the other failures, such as <see cref="NotConnectedException"/>. Don't start the
        /// work after any of them.
        /// </exception>
        /// <exception cref="OperationCanceledException">The call was cancelled, and you don't hold the lock.</exception>
        public ValueTask<Ticket> AcquireSetAsync(
            IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken = default) =>
            Start(Keys.CheckedSet(keys), options, cancellationToken);

        /// <summary>
        /// Acquires the lock on one key, runs your work, and releases the lock even if the work throws. Throws
        /// <see cref="LockTimeoutException"/> if the lock isn't granted within the wait, and <see cref="LeaseEndedException"/> if
        /// the lease ended or the lock was lost before the work returned.
        /// </summary>
        /// <remarks>
        /// The work isn't interrupted when the lease ends, so pass <see cref="Ticket.LeaseEnd"/> to the calls that need the lock.
        /// A failed release throws nothing. If the work throws, you get its exception, and a lost lock is only reported on standard
        /// error. That exception may be a retryable error from a second lock, so only retry this call if the work never began.
        /// <code>
        /// var times = new AcquireOptions(wait: TimeSpan.FromSeconds(5), lease: TimeSpan.FromSeconds(30));
        /// await broker.WithLockAsync("order-1234", times, async ticket =>
        /// {
        ///     await ShipAsync(order, ticket.Token, ticket.LeaseEnd);
        /// });
        /// </code>
        /// </remarks>
        /// <param name="key">1–128 bytes of UTF-8 without space, LF and CR.</param>
        /// <param name="options">How long to wait for the lock, and how long its lease lasts.</param>
        /// <param name="work">The work to run under the lock. It receives the ticket, which has the fencing token.</param>
        /// <param name="cancellationToken">Cancels the acquire, but not work that has already started.</param>
        /// <returns>A task that completes when the work is done and the release has ended.</returns>
        /// <exception cref="LockTimeoutException">The lock wasn't granted within the wait.</exception>
        /// <exception cref="LeaseEndedException">
        /// The work outlasted the lease, or the lock was lost earlier, so part of the work may have run unprotected.
        /// </exception>
        /// <exception cref="TicketingException">The acquire failed for another reason, and the work didn't run.</exception>
        /// <exception cref="OperationCanceledException">
        /// The acquire was cancelled, or the work threw this exception, for example because <see cref="Ticket.LeaseEnd"/> was
        /// cancelled.
        /// </exception>
        public async Task WithLockAsync(
            string key, AcquireOptions options, Func<Ticket, Task> work, CancellationToken cancellationToken = default)
        {
            Ticket ticket = await AcquireAsync(key, options, cancellationToken).ConfigureAwait(false);
            await ticket.Hold(work).ConfigureAwait(false);
        }

        /// <summary>
        /// Acquires the lock on one key, runs your work, releases the lock, and returns the work's result. Otherwise this works
        /// like <see cref="WithLockAsync"/>, so you get <see cref="LeaseEndedException"/> instead of the result if the lock was lost.
        /// </summary>
        /// <remarks>
        /// If the result is itself a <see cref="Task"/> or <see cref="ValueTask"/>, the lock is kept until it has finished. You
        /// only see its failure if you await it.
        /// <code>
        /// string label = await broker.WithLockAsync("order-1234", times, ticket => ShipAsync(order, ticket.Token, ticket.LeaseEnd));
        /// </code>
        /// </remarks>
        /// <typeparam name="T">The type of the work's result.</typeparam>
        /// <returns>The work's result, once the release has ended.</returns>
        /// <inheritdoc cref="WithLockAsync"/>
        public Task<T> WithLockAsync<T>(
            string key, AcquireOptions options, Func<Ticket, Task<T>> work, CancellationToken cancellationToken = default) =>
            WorkResult.Of(work, plain => WithLockAsync(key, options, plain, cancellationToken));

        /// <summary>
        /// Acquires up to 16 keys at once, runs your work, and releases the keys. Otherwise this works like
        /// <see cref="WithLockAsync"/>.
        /// </summary>
        /// <param name="keys">The keys. Order and duplicates do not matter.</param>
        /// <param name="options">How long to wait for the lock, and how long its lease lasts.</param>
        /// <param name="work">The work to run under the lock. It receives the ticket, which has the fencing token.</param>
        /// <param name="cancellationToken">Cancels the acquire, but not work that has already started.</param>
        /// <returns>A task that completes when the work is done and the release has ended.</returns>
        /// <exception cref="LockTimeoutException">The lock wasn't granted within the wait.</exception>
        /// <exception cref="LeaseEndedException">
        /// The work outlasted the lease, or the lock was lost earlier, so part of the work may have run unprotected.
        /// </exception>
        /// <exception cref="TicketingException">The acquire failed for another reason, and the work didn't run.</exception>
        /// <exception cref="OperationCanceledException">
        /// The acquire was cancelled, or the work threw this exception, for example because <see cref="Ticket.LeaseEnd"/> was
        /// cancelled.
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
        /// Acquires up to 16 keys at once, runs your work, releases the keys, and returns the work's result. Otherwise this works
        /// like <see cref="WithLockAsync{T}"/>.
        /// </summary>
        /// <typeparam name="T">The type of the work's result.</typeparam>
        /// <returns>The work's result, once the release has ended.</returns>
        /// <inheritdoc cref="WithLockSetAsync"/>
        public Task<T> WithLockSetAsync<T>(
            IEnumerable<string> keys,
            AcquireOptions options,
            Func<Ticket, Task<T>> work,
            CancellationToken cancellationToken = default) =>
            WorkResult.Of(work, plain => WithLockSetAsync(keys, options, plain, cancellationToken));

        /// <summary>
        /// Closes the broker. It refuses new acquires, withdraws pending ones, and waits up to 5 s for withdrawals and releases,
        /// including any that start meanwhile. Locks that you still hold are neither released nor renewed, and end with their
        /// leases. It is safe to call this more than once.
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

        ValueTask<ITicket> IBroker.AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken) =>
            Widened(AcquireAsync(key, options, cancellationToken));

        ValueTask<ITicket> IBroker.AcquireSetAsync(
            IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken) =>
            Widened(AcquireSetAsync(keys, options, cancellationToken));

        Task IBroker.WithLockAsync(string key, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
            WithLockAsync(key, options, work, cancellationToken);

        Task IBroker.WithLockSetAsync(
            IEnumerable<string> keys, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken) =>
            WithLockSetAsync(keys, options, work, cancellationToken);

        private static ValueTask<ITicket> Widened(ValueTask<Ticket> acquire) =>
            new ValueTask<ITicket>(Loop.Shared.Run<ITicket>(async () => await acquire));

        private static Broker Configured(BrokerOptions options, Action<BrokerOptions>? configure)
        {
            configure?.Invoke(options);
            return Connect(options);
        }

        /// <summary>
        /// Starts an acquire. The result is a <see cref="ValueTask{TResult}"/> because a task is disposable and has
        /// <c>WaitAsync</c>, so code that works without the lock or loses its ticket would compile.
        /// </summary>
        private ValueTask<Ticket> Start(byte[][] keys, AcquireOptions options, CancellationToken cancellationToken)
        {
            ArgumentNullException.ThrowIfNull(options);

            TimeSpan begin = Clock.Now;
            Task<Ticket> acquire = Loop.Shared.Run(() => Acquire(keys, options, cancellationToken));
            return new ValueTask<Ticket>(events?.Report(keys, begin, acquire) ?? acquire);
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
                return new Ticket(this, releaser, keys, grant, acquire.Hold, options);
            }
            finally
            {
                work.End();
            }
        }

        private async Task Close()
        {
            TimeSpan bound = Clock.Now + Limits.Close;

            // Cancelling only wakes the pending calls. Their continuations don't run inline.
            closing.Cancel();
            work.End();
            await Within(work.Settled, Limits.ReleaseWindow);

            Task disconnected = router.Close();
            releaser.Close();
            // Once the connections are closed, the remaining work ends too. The time limit guards against a listener that blocks.
            await Within(disconnected, bound - Clock.Now);
            await Within(work.Settled, bound - Clock.Now);
        }

        /// <summary>Waits until the task completes or the time has passed, whichever comes first.</summary>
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
