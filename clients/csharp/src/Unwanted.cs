using System.Collections.Generic;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// The releases and withdrawals that go on after their deadline, because a server that comes back may still hold their
    /// locks. No caller waits for them.
    /// </summary>
    internal sealed class Unwanted
    {
        /// <summary>By their arrays of keys: each lock and each withdrawal has one of its own.</summary>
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

        /// <summary>Lets a release go on if there is room, and disposes it.</summary>
        internal async Task Continue(byte[][] keys, Release release)
        {
            using (release)
            {
                lock (releases)
                {
                    if (releases.Count >= Limits.UnwantedCountMax || !releases.TryAdd(keys, release))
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

        /// <summary>Stops the release of a lock that the program releases again.</summary>
        internal void Stop(byte[][] keys)
        {
            lock (releases)
            {
                if (releases.Remove(keys, out Release release))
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
