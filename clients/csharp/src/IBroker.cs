using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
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
        Task<ITicket> AcquireSetAsync(IEnumerable<string> keys, AcquireOptions options, CancellationToken cancellationToken = default);

        /// <inheritdoc cref="Broker.AcquireAsync"/>
        Task<ITicket> AcquireAsync(string key, AcquireOptions options, CancellationToken cancellationToken = default) =>
            AcquireSetAsync(new[] { key }, options, cancellationToken);

        /// <inheritdoc cref="Broker.WithLockAsync"/>
        Task WithLockAsync(
            string key, AcquireOptions options, Func<ITicket, Task> work, CancellationToken cancellationToken = default) =>
            WithLockSetAsync(new[] { key }, options, work, cancellationToken);

        /// <inheritdoc cref="Broker.WithLockSetAsync"/>
        /// <remarks>A ticket of your own class is only disposed, so only its <see cref="ITicket.LeaseEnd"/> can report a loss.</remarks>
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
            await using (ticket.ConfigureAwait(false))
            {
                // The ticket may wrap a real one, which must not be garbage-collected during the work. See Ticket.Hold.
                GCHandle root = GCHandle.Alloc(ticket);
                try
                {
                    await work(ticket).ConfigureAwait(false);
                }
                finally
                {
                    root.Free();
                }

                if (ticket.LeaseEnd.IsCancellationRequested)
                {
                    throw new LeaseEndedException();
                }
            }
        }

        /// <inheritdoc cref="Broker.ReadyAsync"/>
        Task ReadyAsync(TimeSpan timeout, CancellationToken cancellationToken = default) => Task.CompletedTask;

        /// <inheritdoc cref="Broker.CloseAsync"/>
        Task CloseAsync() => Task.CompletedTask;

        /// <summary>Calls <see cref="CloseAsync"/>.</summary>
        /// <returns>A task that completes when the broker has closed.</returns>
        ValueTask IAsyncDisposable.DisposeAsync() => new ValueTask(CloseAsync());
    }
}
