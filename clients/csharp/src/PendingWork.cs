using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Counts the work that closing waits for: calls, releases and withdrawals. Work that leads to other work ends after
    /// that has begun.
    /// </summary>
    internal sealed class PendingWork
    {
        private readonly TaskCompletionSource<bool> settled =
            new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The open broker itself counts as 1. At 0, nothing can begin any more.</summary>
        private int count = 1;

        /// <summary>Completes when the broker is closed and no work is under way.</summary>
        internal Task Settled => settled.Task;

        /// <summary>Whether the open broker has no work.</summary>
        internal bool IsIdle => Volatile.Read(ref count) <= 1;

        /// <summary>Begins work. Throws if the broker has closed.</summary>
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
                settled.SetResult(true);
            }
        }
    }
}
