using System;

namespace Ticketing
{
    /// <summary>
    /// A broker's warning about long waits that no server takes. Without it, a program with a wrong address would look like
    /// a healthy standby. Thread-safe.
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

        /// <param name="delay">How long no server must have taken a call.</param>
        /// <param name="pause">The least time between two warnings.</param>
        /// <param name="write">May block or throw, so it gets a thread of its own. Warnings are dropped while it runs.</param>
        internal WaitWarning(TimeSpan delay, TimeSpan pause, Action<string> write)
        {
            this.delay = delay;
            this.pause = pause;
            this.write = write;
        }

        /// <summary>Warns of a call that no server has taken for this time, unless it is too early for that.</summary>
        internal void Consider(byte[] key, TimeSpan untaken, Func<TicketingException> cause)
        {
            if (untaken < delay || !TakeTurn())
            {
                return;
            }

            string line = $"Ticketing: warning: still waiting for {Keys.Quoted(new[] { key })}, "
                + $"but no server has taken the request for {(long)untaken.TotalSeconds} s: {Keys.Escaped(cause().Message)}";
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
                // It would end the program.
            }

            isWriting = false;
        }
    }
}
