using System;
using System.Collections.Generic;

namespace Ticketing
{
    /// <summary>
    /// Receives a broker's events, for metrics and logs. Override the methods that you need. They may be called concurrently and
    /// on any thread, including the broker's own, so they must return quickly, and must not block on an acquire. Exceptions that
    /// they throw are ignored.
    /// </summary>
    public abstract class BrokerListener
    {
        /// <summary>Called when a connection has completed its handshake and is ready for requests.</summary>
        /// <param name="address">The server's address, as in the options.</param>
        public virtual void Connected(string address)
        {
        }

        /// <summary>Called when a connection has ended, or an attempt to connect has failed.</summary>
        /// <param name="address">The server's address, as in the options.</param>
        /// <param name="reason">A human-readable reason.</param>
        public virtual void Disconnected(string address, string reason)
        {
        }

        /// <summary>
        /// Called when an acquire has been granted, before it returns. The acquire can still fail with
        /// <see cref="InsufficientLeaseException"/> if too little of the lease is left afterwards.
        /// </summary>
        /// <param name="keys">The keys.</param>
        /// <param name="waited">The time since the call began.</param>
        public virtual void Acquired(IReadOnlyList<string> keys, TimeSpan waited)
        {
        }

        /// <summary>Called when an acquire has failed or was cancelled.</summary>
        /// <param name="keys">The keys.</param>
        /// <param name="error">A <see cref="TicketingException"/> or an <see cref="OperationCanceledException"/>.</param>
        /// <param name="waited">The time since the call began.</param>
        public virtual void AcquireFailed(IReadOnlyList<string> keys, Exception error, TimeSpan waited)
        {
        }

        /// <summary>
        /// Called when a release has been answered or has failed, including a release that no caller waits for. The background
        /// retries that follow an unconfirmed release aren't reported.
        /// </summary>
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
