using System.Collections.Generic;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Keeps retrying releases and withdrawals after their deadline, because a server that comes back may still hold their locks.
    /// No caller waits for these retries.
    /// </summary>
    internal sealed class BackgroundRetries
    {
        /// <summary>
        /// The running retries, indexed by the identity of their key array. Each lock and each withdrawal has its own array.
        /// </summary>
        private readonly Dictionary<byte[][], Release> releases = new Dictionary<byte[][], Release>();

        internal bool IsEmpty
        {
            get
            {
                lock (releases)
                {
                    return releases.Count == 0;
                }
            }
        }

        /// <summary>
        /// Retries a release in the background, unless too many are being retried already. Disposes the release in either case.
        /// </summary>
        internal async Task Continue(byte[][] keys, Release release)
        {
            using (release)
            {
                lock (releases)
                {
                    if (releases.Count >= Limits.BackgroundRetryCountMax || !releases.TryAdd(keys, release))
                    {
                        return;
                    }
                }

                await release.RepeatSlowly();

                lock (releases)
                {
                    if (releases.GetValueOrDefault(keys) == release)
                    {
                        releases.Remove(keys);
                    }
                }
            }
        }

        /// <summary>Stops the background retries for a lock, because the program is starting a new release.</summary>
        internal void Stop(byte[][] keys)
        {
            lock (releases)
            {
                if (releases.Remove(keys, out Release? release))
                {
                    release.Stop();
                }
            }
        }

        internal void StopAll()
        {
            lock (releases)
            {
                foreach (Release release in releases.Values)
                {
                    release.Stop();
                }
            }
        }
    }
}
