using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// Makes the notes of a broker. A note tells when an acquire was first sent, so that it keeps its place in a queue.
    /// </summary>
    internal sealed class Notes
    {
        private const long TicksPerMicrosecond = TimeSpan.TicksPerMillisecond / 1000;

        private long lastFirst;

        /// <summary>
        /// The time of a first sending, in microseconds. It is above 0, and above all that were returned before.
        /// </summary>
        internal long First(TimeSpan now)
        {
            for (;;)
            {
                long last = Volatile.Read(ref lastFirst);
                long first = Math.Max(last + 1, now.Ticks / TicksPerMicrosecond);
                if (Interlocked.CompareExchange(ref lastFirst, first, last) == last)
                {
                    return first;
                }
            }
        }

        /// <summary>The note for an acquire whose call got this value from <see cref="First"/>.</summary>
        internal Request Make(long first) => new Note(this, first);

        private sealed class Note : Request
        {
            private readonly Notes notes;
            private readonly long first;

            internal Note(Notes notes, long first)
                : base('R', Array.Empty<byte[]>())
            {
                this.notes = notes;
                this.first = first;
            }

            internal override bool IsNote => true;

            internal override int Frame(Span<byte> room, TimeSpan now) =>
                Protocol.Note(room, Id, first, Math.Max(now.Ticks / TicksPerMicrosecond, Volatile.Read(ref notes.lastFirst)));

            protected override void Ended(End end, Reply reply)
            {
                // The answer means nothing.
            }
        }
    }
}
