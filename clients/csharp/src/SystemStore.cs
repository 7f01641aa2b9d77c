using System;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Preloads the system's CA certificates. On Linux, every TLS handshake needs them in .NET's cache, even with a CA file. If
    /// the cache is empty or stale, concurrent handshakes each refill it in turn, which can make them time out.
    /// </summary>
    internal static class SystemStore
    {
        private static readonly object Gate = new object();
        private static Task loading = Task.CompletedTask;

        /// <summary>Blocks until the cache is filled. Concurrent callers share one load. Throws if the token is cancelled.</summary>
        internal static void Load(CancellationToken early)
        {
            if (!OperatingSystem.IsLinux())
            {
                return;
            }

            Task shared;
            lock (Gate)
            {
                if (loading.IsCompleted)
                {
                    loading = OwnThread.Run("roots", Read);
                    // If the store is unreadable and the handshake needs it, the handshake will report the error.
                    Releaser.IgnoreFailure(loading);
                }

                shared = loading;
            }

            Task.WaitAny(new[] { shared }, early);
        }

        private static void Read()
        {
            using var store = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
            foreach (X509Certificate2 certificate in store.Certificates)
            {
                certificate.Dispose();
            }
        }
    }
}
