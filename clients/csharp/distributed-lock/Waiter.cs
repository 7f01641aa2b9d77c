using System;
using System.Diagnostics;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.DistributedLock
{
    /// <summary>Waits for a key for any time, although a request waits for whole seconds, and for at most 255.</summary>
    internal sealed class Waiter
    {
        private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(255);

        private readonly IBroker broker;
        private readonly TimeSpan lease;
        private readonly TimeSpan? holdMax;
        private readonly AcquireOptions immediate;

        internal Waiter(IBroker broker, TimeSpan lease, TimeSpan? holdMax)
        {
            this.broker = broker;
            this.lease = lease;
            this.holdMax = holdMax;
            immediate = Options(TimeSpan.Zero);
        }

        /// <summary>Returns <c>null</c> only if the server has said that another has the key.</summary>
        internal async Task<ITicket?> Acquire(string key, TimeSpan timeout, CancellationToken cancellationToken)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var waited = Stopwatch.StartNew();
            TimeSpan left = timeout;
            while (timeout == Timeout.InfiniteTimeSpan || left > WaitMax)
            {
                if (await Try(key, Options(WaitMax), cancellationToken).ConfigureAwait(false) is ITicket ticket)
                {
                    return ticket;
                }

                left = timeout - waited.Elapsed;
            }

            return await TryWithin(key, left > TimeSpan.Zero ? left : TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
        }

        private async Task<ITicket?> TryWithin(string key, TimeSpan wait, CancellationToken cancellationToken)
        {
            using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            if (wait.Ticks % TimeSpan.TicksPerSecond != 0)
            {
                over.CancelAfter(wait);
            }

            try
            {
                return await Try(key, Options(wait), over.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                // The request may not have reached a server, so the key may be free.
                return await Try(key, immediate, cancellationToken).ConfigureAwait(false);
            }
        }

        private async Task<ITicket?> Try(string key, AcquireOptions options, CancellationToken cancellationToken)
        {
            try
            {
                return await broker.AcquireAsync(key, options, cancellationToken).ConfigureAwait(false);
            }
            catch (LockTimeoutException)
            {
                return null;
            }
        }

        private AcquireOptions Options(TimeSpan wait)
        {
            var options = new AcquireOptions(wait, lease);
            return holdMax is TimeSpan bound ? options.WithHoldMax(bound) : options;
        }
    }
}
