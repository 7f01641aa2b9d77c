using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Creates a broker's notes. A note is a queue position hint: it tells the server when a retried acquire was first sent, so
    /// that the acquire keeps its place.
    /// </summary>
    internal sealed class Notes
    {
        private long lastFirst;

        /// <summary>
        /// Returns the timestamp, in microseconds, for an acquire that is being sent for the first time. The timestamps are
        /// positive and strictly increasing.
        /// </summary>
        internal long First(TimeSpan now)
        {
            for (;;)
            {
                long last = Volatile.Read(ref lastFirst);
                long first = Math.Max(last + 1, now.Ticks / TimeSpan.TicksPerMicrosecond);
                if (Interlocked.CompareExchange(ref lastFirst, first, last) == last)
                {
                    return first;
                }
            }
        }

        /// <summary>Creates the note for a retried acquire, given the timestamp that <see cref="First"/> returned for it.</summary>
        internal Request Make(long first) => new Note(this, first);

        private sealed class Note : Request
        {
            private readonly Notes notes;
            private readonly long first;

            internal Note(Notes notes, long first)
                : base(RequestKind.Release, Array.Empty<byte[]>())
            {
                this.notes = notes;
                this.first = first;
            }

            internal override bool IsNote => true;

            internal override int Frame(Span<byte> room, TimeSpan now) =>
                Protocol.Note(room, Id, first, Math.Max(now.Ticks / TimeSpan.TicksPerMicrosecond, Volatile.Read(ref notes.lastFirst)));

            protected override void Ended(End end, Reply reply)
            {
                // A note is only a hint, so its answer is ignored.
            }
        }
    }
}
