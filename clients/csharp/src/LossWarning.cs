using System;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Warns that a disposed ticket's lock was lost. Throwing instead could replace an exception that is in flight.</summary>
    internal static class LossWarning
    {
        /// <summary>
        /// Writes the warning. Writing may block, so it gets its own thread. Await the task, or a program that exits right after
        /// the block could lose the warning. The task ends after <see cref="Limits.WarningWriteMax"/> at the latest, because
        /// standard error may be a full pipe.
        /// </summary>
        internal static async Task Write(byte[][] keys, ulong token)
        {
            string line = $"Ticketing: warning: the lock on {Keys.Quoted(keys)} (fencing token {token}) was no longer held "
                + "when it was released; another client may have acquired it while the work was running";
            try
            {
                var overdue = new TaskCompletionSource();
                using var alarm = new Alarm(() => overdue.SetResult());
                alarm.Set(Limits.WarningWriteMax);

                Task written = OwnThread.Run("warn", () => Console.Error.WriteLine(line));
                Releaser.IgnoreFailure(written);
                await Task.WhenAny(written, overdue.Task);
            }
            catch (Exception)
            {
                // The work is done, so a faulty writer or a shortage of threads must not make the block fail.
            }
        }
    }
}
