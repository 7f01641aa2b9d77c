using System;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;

namespace Ticketing.DistributedLock
{
    /// <summary>A held lock. Disposing it releases the lock; a failure is logged, and not thrown. Thread-safe.</summary>
    public sealed class TicketingLockHandle : IDistributedSynchronizationHandle
    {
        private readonly ITicket ticket;
        private readonly Action<string> log;
        private readonly Lazy<Task> release;

        internal TicketingLockHandle(ITicket ticket, Action<string> logError)
        {
            this.ticket = ticket;
            log = Logger(ticket, logError);
            release = new Lazy<Task>(Release);
            ticket.LeaseEnd.Register(LogEnd, log);
        }

        /// <summary>Releases the lock of a handle that the program has dropped, as other providers do.</summary>
        ~TicketingLockHandle()
        {
            if (ticket.Remaining > TimeSpan.Zero)
            {
                ticket.Abandon();
                log("the garbage collector released a lock whose handle was dropped; keep the handle, and dispose it");
            }
        }

        /// <summary>The fencing token.</summary>
        public ulong FencingToken => ticket.Token;

        /// <summary>
        /// Cancelled when the lease ends or a long hold is lost, but not by a release. Once a program has asked for it, the
        /// garbage collector does not release the lock.
        /// </summary>
        /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
        public CancellationToken HandleLostToken
        {
            get
            {
                GC.SuppressFinalize(this);
                return release.IsValueCreated ? throw new ObjectDisposedException(nameof(TicketingLockHandle)) : ticket.LeaseEnd;
            }
        }

        /// <summary>Releases the lock, and waits up to 5 s for the answer.</summary>
        public void Dispose() => release.Value.GetAwaiter().GetResult();

        /// <summary>Releases the lock.</summary>
        /// <returns>A task that completes with the answer, or after 5 s.</returns>
        public ValueTask DisposeAsync() => new ValueTask(release.Value);

        /// <summary>The ticket keeps the result, which must not keep the handle.</summary>
        private static Action<string> Logger(ITicket ticket, Action<string> logError) => fault =>
        {
            try
            {
                string key = Regex.Replace(ticket.Keys[0], @"[\p{Cc}\p{Cf}]", match => $"\\u{(int)match.Value[0]:x4}");
                logError($"Ticketing: error: {fault}: key \"{key}\", token {ticket.Token}");
            }
            catch (Exception)
            {
                // On the thread of a timer or of the finalizer, it would end the program.
            }
        };

        private static void LogEnd(object log) => ((Action<string>)log)("the lock is lost or its time is over, so another may hold it");

        private async Task Release()
        {
            GC.SuppressFinalize(this);
            bool isEndLogged = ticket.LeaseEnd.IsCancellationRequested;
            bool hasEnded = ticket.Remaining == TimeSpan.Zero;
            try
            {
                ReleaseOutcome outcome = await ticket.ReleaseAsync().ConfigureAwait(false);
                if (!isEndLogged && (hasEnded || outcome == ReleaseOutcome.NotHeld))
                {
                    LogEnd(log);
                }
            }
            catch (TicketingException failure)
            {
                log($"the release has failed ({failure.Message})");
            }
        }
    }
}
