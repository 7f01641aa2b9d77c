using System;
using System.Diagnostics;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// Lets calls wait for their turn while the broker has too many pending, because other providers have no such limit.
    /// Others may use the broker too, so only a call can tell whether there is room. The first in line repeats its call.
    /// </summary>
    internal sealed class Turnstile
    {
        /// <summary>A call with a shorter timeout waits for this long, as it would for a connection.</summary>
        private static readonly TimeSpan PatienceMin = TimeSpan.FromSeconds(5);

        private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(10);

        // Blocking callers have a line of their own, so that none waits behind a call that needs a thread of the pool.
        private readonly SemaphoreSlim blockingTurn = new SemaphoreSlim(1);
        private readonly SemaphoreSlim asyncTurn = new SemaphoreSlim(1);

        /// <summary>Returns the first call that the broker does not refuse for lack of room.</summary>
        /// <param name="begin">Makes the call. It gets the time that is left of the timeout.</param>
        /// <param name="timeout">The caller's timeout. Above what a timer takes, it is infinite.</param>
        /// <param name="isBlocking">Whether to wait on this thread.</param>
        /// <param name="cancellationToken">Cancels the wait.</param>
        /// <exception cref="ClientCapacityException">There was no room in time.</exception>
        internal async Task<Task<ITicket>> Pass(
            Func<TimeSpan, Task<ITicket>> begin, TimeSpan timeout, bool isBlocking, CancellationToken cancellationToken)
        {
            SemaphoreSlim turn = isBlocking ? blockingTurn : asyncTurn;
            if (turn.CurrentCount > 0 && Admitted(begin(timeout)) is { } prompt)
            {
                return prompt;
            }

            var waited = Stopwatch.StartNew();
            TimeSpan patience = timeout > PatienceMin ? timeout : PatienceMin;
            int limit = patience.TotalMilliseconds > int.MaxValue ? Timeout.Infinite : (int)patience.TotalMilliseconds;
            if (!(isBlocking ? turn.Wait(limit, cancellationToken) : await turn.WaitAsync(limit, cancellationToken).ConfigureAwait(false)))
            {
                throw new ClientCapacityException();
            }

            try
            {
                do
                {
                    TimeSpan left = timeout - waited.Elapsed;
                    if (Admitted(begin(left > TimeSpan.Zero ? left : TimeSpan.Zero)) is { } call)
                    {
                        return call;
                    }

                    await Pause(isBlocking).ConfigureAwait(false);
                    cancellationToken.ThrowIfCancellationRequested();
                }
                while (waited.Elapsed < patience);

                throw new ClientCapacityException();
            }
            finally
            {
                turn.Release();
            }
        }

        /// <summary>A full broker returns a task that has already failed.</summary>
        private static Task<ITicket>? Admitted(Task<ITicket> call) => call.Exception?.InnerException is ClientCapacityException ? null : call;

        private static Task Pause(bool isBlocking)
        {
            if (!isBlocking)
            {
                return Task.Delay(RetryPause);
            }

            Thread.Sleep(RetryPause);
            return Task.CompletedTask;
        }
    }
}
