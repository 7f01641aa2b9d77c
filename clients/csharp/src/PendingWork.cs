using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Counts the calls, long holds, releases and withdrawals that a closing broker waits for. If one operation starts another,
    /// the new operation must begin before the old one ends, so that the count doesn't reach 0 in between.
    /// </summary>
    internal sealed class PendingWork
    {
        private readonly TaskCompletionSource settled = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>
        /// The number of operations in progress, plus 1 while the broker is open. Once it is 0, no more work can begin.
        /// </summary>
        private int count = 1;

        /// <summary>Completes when the broker is closed and no work is under way.</summary>
        internal Task Settled => settled.Task;

        /// <summary>Whether no operation is in progress. Meaningful only while the broker is open.</summary>
        internal bool IsIdle => Volatile.Read(ref count) <= 1;

        /// <summary>Counts one more operation. Throws if the broker was closed and all its operations have already ended.</summary>
        internal void Begin()
        {
            for (int seen = Volatile.Read(ref count); seen > 0;)
            {
                int found = Interlocked.CompareExchange(ref count, seen + 1, seen);
                if (found == seen)
                {
                    return;
                }

                seen = found;
            }

            throw new ClosedException();
        }

        internal void End()
        {
            if (Interlocked.Decrement(ref count) == 0)
            {
                settled.SetResult();
            }
        }
    }
}
