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
        /// <summary>Starts a thread that doesn't keep the <c>AsyncLocal</c> values of the caller that happens to start it.</summary>
        internal static void Start(string name, Action work) =>
            new Thread(() => work()) { Name = "Ticketing " + name, IsBackground = true }.UnsafeStart();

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
