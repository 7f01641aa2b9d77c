using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// The system's certificate authorities. On Linux, every TLS handshake needs them in .NET's cache, whatever it trusts. If
    /// the cache is empty or old, each concurrent handshake fills it again, one after the other and within its time limit.
    /// </summary>
    internal static class SystemStore
    {
        private static readonly object Gate = new object();
        private static Task loading = Task.CompletedTask;

        /// <summary>Returns when the cache is filled, once for all who ask meanwhile. Throws if the token is cancelled.</summary>
        internal static void Load(CancellationToken early)
        {
            if (!RuntimeInformation.IsOSPlatform(OSPlatform.Linux))
            {
                return;
            }

            Task shared;
            lock (Gate)
            {
                if (loading.IsCompleted)
                {
                    loading = OwnThread.Run("roots", Read);
                    // The handshake reports a store that cannot be read, if that matters.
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
