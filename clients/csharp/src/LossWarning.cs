using System;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Warns that a lock was lost under a block, in case no exception tells the program, or the program swallows it.</summary>
    internal static class LossWarning
    {
        /// <summary>
        /// Writes the warning. Writing may block, so it gets its own thread. Await the task, or a program that exits right after
        /// the block could lose the warning. The task ends after <see cref="Limits.WarningWriteMax"/> at the latest, because
        /// standard error may be a full pipe.
        /// </summary>
        internal static async Task Write(LeaseEndedException loss)
        {
            try
            {
                var overdue = new TaskCompletionSource();
                using var alarm = new Alarm(() => overdue.SetResult());
                alarm.Set(Limits.WarningWriteMax);

                Task written = OwnThread.Run("warn", () => Console.Error.WriteLine("Ticketing: warning: " + loss.Message));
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
