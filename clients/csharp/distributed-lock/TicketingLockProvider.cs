using System;
using Medallion.Threading;

namespace Ticketing.DistributedLock
{
    /// <summary>Creates locks of DistributedLock on a Ticketing server. Thread-safe.</summary>
    public sealed class TicketingLockProvider : IDistributedLockProvider
    {
        private readonly Waiter waiter;
        private readonly string prefix;
        private readonly Action<string> logError;

        /// <summary>Creates a provider. It does not close the broker.</summary>
        /// <param name="broker">The broker.</param>
        /// <param name="lease">
        /// Whole seconds, 1 to 250: the longest time of a lock without <paramref name="holdMax"/>. The lock of a dead
        /// process is free within this time plus an eighth.
        /// </param>
        /// <param name="holdMax">Makes each lock a long hold with this bound: whole seconds, from the lease to 30 days.</param>
        /// <param name="prefix">Stands before each name in its key.</param>
        /// <param name="logError">Gets lost locks and failed releases. By default, they go to standard error.</param>
        /// <exception cref="InvalidInputException">A time is invalid.</exception>
        public TicketingLockProvider(IBroker broker, TimeSpan lease, TimeSpan? holdMax = null, string prefix = "", Action<string>? logError = null)
        {
            waiter = new Waiter(broker ?? throw new ArgumentNullException(nameof(broker)), lease, holdMax);
            this.prefix = prefix;
            this.logError = logError ?? (line => Console.Error.WriteLine(line));
        }

        /// <summary>Creates a lock. Its <see cref="IDistributedLock.Name"/> is its key.</summary>
        /// <param name="name">Any text.</param>
        /// <returns>The lock. Its handles are of the class <see cref="TicketingLockHandle"/>.</returns>
        /// <exception cref="ArgumentException">Prefix and name are empty, or not valid Unicode.</exception>
        public IDistributedLock CreateLock(string name) =>
            new TicketingLock(waiter, LockNames.Key(prefix + (name ?? throw new ArgumentNullException(nameof(name)))), logError);
    }
}
