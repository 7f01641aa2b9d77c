using System;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// The lock on one key. The asynchronous methods throw immediately if the timeout is invalid, and report all other errors
    /// through the task that they return.
    /// </summary>
    internal sealed class TicketingLock : IDistributedLock
    {
        private static readonly TimeSpan TimeoutMax = TimeSpan.FromMilliseconds(int.MaxValue);

        private readonly Waiter waiter;
        private readonly Action<string> logError;

        internal TicketingLock(Waiter waiter, string key, Action<string> logError)
        {
            this.waiter = waiter;
            this.logError = logError;
            Name = key;
        }

        public string Name { get; }

        public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
            Demand(Checked(timeout), isBlocking: true, cancellationToken).GetAwaiter().GetResult();

        public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
            new ValueTask<IDistributedSynchronizationHandle>(Demand(Checked(timeout), isBlocking: false, cancellationToken));

        public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
            Try(Checked(timeout), isBlocking: true, cancellationToken).GetAwaiter().GetResult();

        public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
            new ValueTask<IDistributedSynchronizationHandle?>(Try(Checked(timeout), isBlocking: false, cancellationToken));

        private static TimeSpan Checked(TimeSpan? given)
        {
            // Truncate to whole milliseconds, as other providers do, so that a timeout just below zero counts as 0.
            TimeSpan exact = given ?? Timeout.InfiniteTimeSpan;
            TimeSpan timeout = exact - TimeSpan.FromTicks(exact.Ticks % TimeSpan.TicksPerMillisecond);
            return timeout == Timeout.InfiniteTimeSpan || (timeout >= TimeSpan.Zero && timeout <= TimeoutMax)
                ? timeout
                : throw new ArgumentOutOfRangeException(nameof(timeout), timeout, $"expected 0 to {TimeoutMax}, or Timeout.InfiniteTimeSpan");
        }

        private async Task<IDistributedSynchronizationHandle> Demand(TimeSpan timeout, bool isBlocking, CancellationToken cancellationToken) =>
            await Try(timeout, isBlocking, cancellationToken).ConfigureAwait(false)
            ?? throw new TimeoutException(
                $"the lock \"{Name}\" was not granted within {timeout}; ticketing-server locks shows who holds the key");

        private async Task<IDistributedSynchronizationHandle?> Try(TimeSpan timeout, bool isBlocking, CancellationToken cancellationToken)
        {
            ITicket? ticket = await waiter.Acquire(Name, timeout, isBlocking, cancellationToken).ConfigureAwait(false);

            // The lease may have run out while this method was waiting for a pool thread.
            if (ticket?.Remaining == TimeSpan.Zero)
            {
                ticket.Abandon();
                throw new InsufficientLeaseException();
            }

            return ticket is null ? null : new TicketingLockHandle(ticket, logError);
        }
    }
}
