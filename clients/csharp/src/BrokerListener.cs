using System;
using System.Collections.Generic;

namespace Ticketing
{
    /// <summary>
    /// Gets the events of a broker, for metrics and logs. Override the methods that you need. They are called on the
    /// broker's threads, so they must return soon. Exceptions that they throw are ignored.
    /// </summary>
    public abstract class BrokerListener
    {
        /// <summary>A connection is usable.</summary>
        /// <param name="address">The server's address, as in the options.</param>
        public virtual void Connected(string address)
        {
        }

        /// <summary>A connection has ended, or an attempt to connect has failed.</summary>
        /// <param name="address">The server's address, as in the options.</param>
        /// <param name="reason">The reason in words.</param>
        public virtual void Disconnected(string address, string reason)
        {
        }

        /// <summary>A call got its lock. It still fails if the lease runs out before the work can begin.</summary>
        /// <param name="keys">The keys.</param>
        /// <param name="waited">The time since the call began.</param>
        public virtual void Acquired(IReadOnlyList<string> keys, TimeSpan waited)
        {
        }

        /// <summary>A call failed or was cancelled.</summary>
        /// <param name="keys">The keys.</param>
        /// <param name="error">A <see cref="TicketingException"/> or an <see cref="OperationCanceledException"/>.</param>
        /// <param name="waited">The time since the call began.</param>
        public virtual void AcquireFailed(IReadOnlyList<string> keys, Exception error, TimeSpan waited)
        {
        }

        /// <summary>A release has ended, also one in the background.</summary>
        /// <param name="keys">The keys.</param>
        /// <param name="outcome">The server's answer, <c>null</c> if the release failed.</param>
        /// <param name="error">The error of a release that failed, otherwise <c>null</c>.</param>
        /// <param name="held">The time since the grant.</param>
        public virtual void Released(
            IReadOnlyList<string> keys, ReleaseOutcome? outcome, TicketingException? error, TimeSpan held)
        {
        }
    }
}
