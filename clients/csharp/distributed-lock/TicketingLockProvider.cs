using System;
using Medallion.Threading;

namespace Ticketing.DistributedLock
{
    /// <summary>A provider for the DistributedLock library that keeps its locks on a Ticketing server. Thread-safe.</summary>
    public sealed class TicketingLockProvider : IDistributedLockProvider
    {
        private readonly Waiter waiter;
        private readonly string prefix;
        private readonly Action<string> logError;

        /// <summary>Creates a provider.</summary>
        /// <param name="broker">The broker that acquires the locks. The provider doesn't close it for you.</param>
        /// <param name="lease">
        /// How long a lock lasts unless <paramref name="holdMax"/> is set: 1 to 250 whole seconds. If your process dies, its
        /// locks become free within the lease plus an eighth of the lease.
        /// </param>
        /// <param name="holdMax">
        /// If set, each lock's lease is renewed automatically for up to this long: whole seconds, from the lease to 30 days. The
        /// servers must run with <c>TICKETING_LONG_HOLDS=true</c>.
        /// </param>
        /// <param name="prefix">Text to put in front of each lock name before it is turned into a key.</param>
        /// <param name="logError">
        /// Called with a message when a lock is lost or a release fails. The default writes to standard error.
        /// </param>
        /// <exception cref="InvalidInputException">
        /// The lease or <paramref name="holdMax"/> is out of range, or isn't whole seconds.
        /// </exception>
        public TicketingLockProvider(IBroker broker, TimeSpan lease, TimeSpan? holdMax = null, string prefix = "", Action<string>? logError = null)
        {
            waiter = new Waiter(broker ?? throw new ArgumentNullException(nameof(broker)), lease, holdMax);
            this.prefix = prefix;
            this.logError = logError ?? (line => Console.Error.WriteLine(line));
        }

        /// <summary>
        /// Creates a lock object without acquiring it. Its <see cref="IDistributedLock.Name"/> is the key on the server, which
        /// <see cref="Broker.KeyForName"/> derives from the prefix and the name.
        /// </summary>
        /// <param name="name">Any text.</param>
        /// <returns>The lock. Its handles are of the class <see cref="TicketingLockHandle"/>.</returns>
        /// <exception cref="ArgumentException">The prefix and the name are both empty, or one of them isn't valid Unicode.</exception>
        public IDistributedLock CreateLock(string name) =>
            new TicketingLock(waiter, LockNames.Key(prefix + (name ?? throw new ArgumentNullException(nameof(name)))), logError);
    }
}
