using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// The interface of <see cref="Broker"/>. Depend on it if you want to pass a fake broker in tests. A fake only has to
    /// implement <see cref="AcquireSetAsync"/>, because the other methods have default implementations.
    /// </summary>
    public interface IBroker : IAsyncDisposable
    {
        /// <inheritdoc cref="Broker.AcquireSetAsync"/>
        ValueTask<ITicket> AcquireSetAsync(
            IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken = default);

        /// <inheritdoc cref="Broker.AcquireAsync"/>
        ValueTask<ITicket> AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken = default) =>
            AcquireSetAsync(new[] { key }, options, cancellationToken);

        /// <inheritdoc cref="Broker.WithLockAsync"/>
        Task WithLockAsync(
            string key, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken = default) =>
            WithLockSetAsync(new[] { key }, options, work, cancellationToken);

        /// <inheritdoc cref="Broker.WithLockSetAsync"/>
        /// <remarks>
        /// A ticket of your own class reports a loss by cancelling its <see cref="ITicket.LeaseEnd"/>, or by throwing
        /// <see cref="LeaseEndedException"/> when it is disposed. If the work throws too, you get the work's exception.
        /// </remarks>
        async Task WithLockSetAsync(
            IEnumerable<string> keys, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken = default)
        {
            ITicket ticket = await AcquireSetAsync(keys, options, cancellationToken).ConfigureAwait(false);
            if (ticket is Ticket real)
            {
                await real.Hold(work).ConfigureAwait(false);
                return;
            }

            // A fake ticket may be expired on purpose, to test LeaseEnded, so its lease isn't checked before the work.
            // The ticket may wrap a real one, which must not be garbage-collected during the work. See Ticket.Hold.
            GCHandle root = GCHandle.Alloc(ticket);
            bool hasThrown = true;
            try
            {
                await work(ticket).ConfigureAwait(false);
                hasThrown = false;

                if (ticket.LeaseEnd.IsCancellationRequested)
                {
                    throw new LeaseEndedException(keys.Distinct().Select(Encoding.UTF8.GetBytes).ToArray());
                }
            }
            finally
            {
                root.Free();
                try
                {
                    await ticket.DisposeAsync().ConfigureAwait(false);
                }
                catch (LeaseEndedException) when (hasThrown)
                {
                    // The work's own exception wins. A real ticket has already logged the loss.
                }
            }
        }

        /// <inheritdoc cref="Broker.WithLockAsync{T}"/>
        /// <remarks>This calls the overload without a result, so a fake or a mock only has to provide that one.</remarks>
        sealed Task<T> WithLockAsync<T>(
            string key, AcquireOptions options, Func<ITicket, Task<T>> work, CancellationToken cancellationToken = default) =>
            WorkResult.Of(work, plain => WithLockAsync(key, options, plain, cancellationToken));

        /// <inheritdoc cref="Broker.WithLockSetAsync{T}"/>
        /// <remarks>This calls the overload without a result, so a fake or a mock only has to provide that one.</remarks>
        sealed Task<T> WithLockSetAsync<T>(
            IEnumerable<string> keys, AcquireOptions options, Func<ITicket, Task<T>> work, CancellationToken cancellationToken = default) =>
            WorkResult.Of(work, plain => WithLockSetAsync(keys, options, plain, cancellationToken));

        /// <inheritdoc cref="Broker.ReadyAsync"/>
        Task ReadyAsync(TimeSpan timeout, CancellationToken cancellationToken = default) => Task.CompletedTask;

        /// <inheritdoc cref="Broker.CloseAsync"/>
        Task CloseAsync() => Task.CompletedTask;

        /// <summary>Calls <see cref="CloseAsync"/>.</summary>
        /// <returns>A task that completes when the broker has closed.</returns>
        ValueTask IAsyncDisposable.DisposeAsync() => new ValueTask(CloseAsync());
    }
}
