using System;
using System.Text.RegularExpressions;
using System.Threading;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// Logs each kind of problem with one lock at most once. The ticket refers to this log, so the log must not refer to the
    /// handle, or a dropped handle could not be garbage-collected.
    /// </summary>
    internal sealed class LockLog
    {
        private readonly ITicket ticket;
        private readonly Action<string> logError;
        private int lossCount;
        private int failureCount;

        internal LockLog(ITicket ticket, Action<string> logError)
        {
            this.ticket = ticket;
            this.logError = logError;
        }

        internal void Collected() => Write("the garbage collector released a lock whose handle was dropped; keep the handle, and dispose it");

        internal void Lost()
        {
            if (Interlocked.Increment(ref lossCount) == 1)
            {
                Write("the lock is lost or its time is over, so another may hold it");
            }
        }

        internal void ReleaseFailed(TicketingException failure)
        {
            if (Interlocked.Increment(ref failureCount) == 1)
            {
                Write($"the release has failed ({failure.Message})");
            }
        }

        private void Write(string fault)
        {
            try
            {
                string key = Regex.Replace(ticket.Keys[0], @"[\p{Cc}\p{Cf}]", match => $"\\u{(int)match.Value[0]:x4}");
                logError($"Ticketing: error: {fault}: key \"{key}\", token {ticket.Token}");
            }
            catch (Exception)
            {
                // Ignore the logger's exception, which would crash the process on a background or finalizer thread.
            }
        }
    }
}
