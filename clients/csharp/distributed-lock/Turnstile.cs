using System;
using System.Diagnostics;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// Makes acquires wait instead of failing when the broker has too many pending, because other providers have no such limit.
    /// Other code may share the broker, so the only way to find out whether there is room is to try. The first caller in line
    /// keeps retrying.
    /// </summary>
    internal sealed class Turnstile
    {
        /// <summary>
        /// How long a call waits for a full broker to accept its acquire, even if the call's timeout is shorter. This matches how
        /// long an acquire with wait 0 waits for a connection.
        /// </summary>
        private static readonly TimeSpan PatienceMin = TimeSpan.FromSeconds(5);

        private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(10);

        // Blocking callers queue separately, so that they don't wait behind an asynchronous call that needs a pool thread.
        private readonly SemaphoreSlim blockingTurn = new SemaphoreSlim(1);
        private readonly SemaphoreSlim asyncTurn = new SemaphoreSlim(1);

        /// <summary>Retries starting an acquire until the broker has room for it, and returns that acquire's task.</summary>
        /// <param name="begin">Starts the acquire, given the remaining timeout.</param>
        /// <param name="timeout">The caller's timeout. Above <c>int.MaxValue</c> ms, the wait for a turn has no limit.</param>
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

        /// <summary>
        /// Returns the call, or <c>null</c> if the broker was full. A full broker returns a task that has already failed.
        /// </summary>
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
