using System;

namespace Ticketing
{
    /// <summary>
    /// Warns when a long wait cannot get into any server's queue. Without this warning, a program with a wrong address would look
    /// like a healthy standby. Thread-safe.
    /// </summary>
    internal sealed class WaitWarning
    {
        private readonly TimeSpan delay;
        private readonly TimeSpan pause;
        private readonly Action<string> write;
        private readonly object gate = new object();
        private TimeSpan quietUntil;
        private volatile bool isWriting;

        internal WaitWarning()
            : this(Limits.WarningDelay, Limits.WarningPause, line => Console.Error.WriteLine(line))
        {
        }

        /// <param name="delay">How long a call must have been out of the servers' queues before a warning.</param>
        /// <param name="pause">The least time between two warnings.</param>
        /// <param name="write">
        /// Writes a warning. It may block or throw, so it runs on its own thread, and further warnings are dropped meanwhile.
        /// </param>
        internal WaitWarning(TimeSpan delay, TimeSpan pause, Action<string> write)
        {
            this.delay = delay;
            this.pause = pause;
            this.write = write;
        }

        /// <summary>
        /// Warns that a call hasn't been queued for the given time, unless that time is still short or the last warning was too
        /// recent.
        /// </summary>
        internal void Consider(byte[] key, TimeSpan outage, Func<TicketingException> cause)
        {
            if (outage < delay || !TakeTurn())
            {
                return;
            }

            string line = $"Ticketing: warning: still waiting for {Keys.Quoted(new[] { key })}, "
                + $"but no server has taken the request for {(long)outage.TotalSeconds} s: {Keys.Escaped(cause().Message)}";

            try
            {
                OwnThread.Start("warn", () => Write(line));
            }
            catch (OutOfMemoryException)
            {
                // The system allows no more threads.
                isWriting = false;
            }
        }

        private bool TakeTurn()
        {
            lock (gate)
            {
                TimeSpan now = Clock.Now;
                if (isWriting || now < quietUntil)
                {
                    return false;
                }

                quietUntil = now + pause;
                isWriting = true;
                return true;
            }
        }

        private void Write(string line)
        {
            try
            {
                write(line);
            }
            catch (Exception)
            {
                // An unhandled exception on this thread would crash the process.
            }

            isWriting = false;
        }
    }
}
