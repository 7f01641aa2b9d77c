using System;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Starts dedicated threads for blocking work that must not wait for the thread pool. They don't keep the process alive.
    /// </summary>
    internal static class OwnThread
    {
        internal static void Start(string name, Action work)
        {
            // The thread must not keep the AsyncLocal values of the caller that happens to start it.
            using (ExecutionContext.IsFlowSuppressed() ? (AsyncFlowControl?)null : ExecutionContext.SuppressFlow())
            {
                new Thread(() => work()) { Name = "Ticketing " + name, IsBackground = true }.Start();
            }
        }

        internal static Task Run(string name, Action work) => Run(name, () =>
        {
            work();
            return true;
        });

        internal static Task<T> Run<T>(string name, Func<T> work)
        {
            var result = new TaskCompletionSource<T>();
            Start(name, () =>
            {
                try
                {
                    result.SetResult(work());
                }
                catch (Exception failure)
                {
                    result.SetException(failure);
                }
            });
            return result.Task;
        }
    }
}
