using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// The interface of <see cref="Ticket"/>. Implement it for the tickets that your fake <see cref="IBroker"/> returns in tests.
    /// </summary>
    public interface ITicket : IAsyncDisposable
    {
        /// <inheritdoc cref="Ticket.Keys"/>
        IReadOnlyList<string> Keys { get; }

        /// <inheritdoc cref="Ticket.Token"/>
        ulong Token { get; }

        /// <inheritdoc cref="Ticket.Domain"/>
        string Domain => "single";

        /// <inheritdoc cref="Ticket.Remaining"/>
        TimeSpan Remaining { get; }

        /// <inheritdoc cref="Ticket.LeaseEnd"/>
        CancellationToken LeaseEnd { get; }

        /// <inheritdoc cref="Ticket.WasReleaseRepeated"/>
        bool WasReleaseRepeated => false;

        /// <inheritdoc cref="Ticket.ReleaseAsync"/>
        Task<ReleaseOutcome> ReleaseAsync();

        /// <inheritdoc cref="Ticket.Abandon"/>
        void Abandon() => Releaser.IgnoreFailure(DisposeAsync().AsTask());

        /// <summary>Calls <see cref="ReleaseAsync"/>, and reports neither its failure nor a lost lock.</summary>
        /// <remarks>
        /// To have <c>await using</c> throw <see cref="LeaseEndedException"/> as it does for a <see cref="Ticket"/>, implement this
        /// method. A wrapper should forward both this method and <see cref="Abandon"/> to the real ticket.
        /// </remarks>
        /// <returns>A task that completes when the release has ended.</returns>
        async ValueTask IAsyncDisposable.DisposeAsync()
        {
            try
            {
                await ReleaseAsync().ConfigureAwait(false);
            }
            catch (TicketingException)
            {
                // Disposing doesn't report a failed release. The lock ends with its lease at the latest.
            }
        }
    }
}
