using System;

namespace Ticketing
{
    /// <summary>Tells the server the client's name. A session treats it like a note, whose answer nobody waits for.</summary>
    internal sealed class NameRequest : Request
    {
        private readonly string name;

        internal NameRequest(string name)
            : base('R', Array.Empty<byte[]>())
        {
            this.name = name;
        }

        internal override bool IsNote => true;

        internal override int Frame(Span<byte> room, TimeSpan now) => Protocol.Name(room, Id, name);

        protected override void Ended(End end, Reply reply)
        {
            // A server that does not know names refuses the request, which does no harm.
        }
    }
}
