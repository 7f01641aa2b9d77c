using System;
using System.Diagnostics;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// Implements DistributedLock's arbitrary timeouts on top of acquires, whose wait is in whole seconds and at most 7 days.
    /// </summary>
    internal sealed class Waiter
    {
        private static readonly TimeSpan WaitMax = TimeSpan.FromDays(7);

        /// <summary>The longest ordinary wait. A longer timeout needs <see cref="AcquireOptions.WithWaitMax"/>.</summary>
        private static readonly TimeSpan ShortWaitMax = TimeSpan.FromSeconds(255);

        private readonly IBroker broker;
        private readonly TimeSpan lease;
        private readonly TimeSpan? holdMax;
        private readonly Turnstile turnstile = new Turnstile();

        internal Waiter(IBroker broker, TimeSpan lease, TimeSpan? holdMax)
        {
            this.broker = broker;
            this.lease = lease;
            this.holdMax = holdMax;
            // Validate the lease and holdMax now rather than at the first acquire.
            _ = Options(TimeSpan.Zero);
        }

        /// <summary>
        /// Acquires the key, or returns <c>null</c> if it is still unavailable after the timeout. A blocking call waits on the
        /// caller's thread and returns a completed task, because the pool may have no thread left to run a continuation.
        /// </summary>
        internal async Task<ITicket?> Acquire(string key, TimeSpan timeout, bool isBlocking, CancellationToken cancellationToken)
        {
            cancellationToken.ThrowIfCancellationRequested();

            var waited = Stopwatch.StartNew();
            TimeSpan left = timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout;
            for (TimeSpan total = left; left > TimeSpan.Zero; left = left > WaitMax ? total - waited.Elapsed : TimeSpan.Zero)
            {
                if (await Try(key, left, isBlocking, cancellationToken).ConfigureAwait(false) is ITicket ticket)
                {
                    return ticket;
                }
            }

            // Finish with an immediate try. A wait can time out without an answer, as when a connection breaks, so the key may be
            // free.
            return await Try(key, TimeSpan.Zero, isBlocking, cancellationToken).ConfigureAwait(false);
        }

        /// <summary>Makes one acquire. Returns <c>null</c> if its wait ends without a grant.</summary>
        private async Task<ITicket?> Try(string key, TimeSpan left, bool isBlocking, CancellationToken cancellationToken)
        {
            using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            try
            {
                TimeSpan wait = default;
                Task<ITicket> Begin(TimeSpan time)
                {
                    wait = time < WaitMax ? time : WaitMax;
                    return broker.AcquireAsync(key, Options(wait), over.Token).AsTask();
                }

                Task<ITicket> call = await turnstile.Pass(Begin, left, isBlocking, cancellationToken).ConfigureAwait(false);
                if (wait.Ticks % TimeSpan.TicksPerSecond != 0)
                {
                    if (!isBlocking)
                    {
                        over.CancelAfter(wait);
                    }
                    else if (Task.WaitAny(new Task[] { call }, wait) < 0)
                    {
                        over.Cancel();
                    }
                }

                return isBlocking ? call.GetAwaiter().GetResult() : await call.ConfigureAwait(false);
            }
            catch (LockTimeoutException)
            {
                return null;
            }
            catch (OperationCanceledException) when (over.IsCancellationRequested)
            {
                cancellationToken.ThrowIfCancellationRequested();
                return null;
            }
        }

        private AcquireOptions Options(TimeSpan wait)
        {
            AcquireOptions options =
                wait > ShortWaitMax ? new AcquireOptions(TimeSpan.Zero, lease).WithWaitMax(wait) : new AcquireOptions(wait, lease);
            return holdMax is TimeSpan bound ? options.WithHoldMax(bound) : options;
        }
    }
}
