using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Finds the addresses of a host for one connection, with at most one lookup under way.</summary>
    internal sealed class NameLookup
    {
        private readonly string host;
        private readonly Func<string, IPAddress[]> resolve;
        private readonly TimeSpan limit;

        /// <summary>
        /// The lookup whose result hasn't been used yet. If it times out, the next connection attempt keeps waiting for it.
        /// </summary>
        private volatile Task<IPAddress[]>? pending;

        internal NameLookup(string host, Func<string, IPAddress[]> resolve, TimeSpan limit)
        {
            this.host = host;
            this.resolve = resolve;
            this.limit = limit;
        }

        internal bool IsUnderWay => pending?.IsCompleted == false;

        internal IPAddress[] Find(CancellationToken closing)
        {
            if (IPAddress.TryParse(host, out IPAddress? numeric))
            {
                return new[] { numeric };
            }

            Task<IPAddress[]> lookup = pending ??= Start();
            if (Task.WaitAny(new Task[] { lookup }, (int)limit.TotalMilliseconds, closing) < 0)
            {
                throw new IOException($"the lookup of the name took more than {limit.TotalSeconds:0} s; check the name servers");
            }

            pending = null;
            try
            {
                return lookup.GetAwaiter().GetResult();
            }
            catch (SocketException failure)
            {
                throw new IOException(
                    $"the lookup of the name failed: {failure.Message}; check the address and the name servers", failure);
            }
        }

        /// <summary>Starts a DNS lookup on a dedicated thread, because a lookup blocks and cannot be cancelled.</summary>
        private Task<IPAddress[]> Start()
        {
            Task<IPAddress[]> lookup = OwnThread.Run("name", () => resolve(host));
            Releaser.IgnoreFailure(lookup);
            return lookup;
        }
    }
}
