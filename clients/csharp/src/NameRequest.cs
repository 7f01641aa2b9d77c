using System;

namespace Ticketing
{
    /// <summary>Sends the client's name to the server. Nobody waits for the answer.</summary>
    internal sealed class NameRequest : Request
    {
        private readonly string name;

        internal NameRequest(string name)
            : base(RequestKind.Release, Array.Empty<byte[]>())
        {
            this.name = name;
        }

        internal override bool IsNote => true;

        internal override int Frame(Span<byte> room, TimeSpan now) => Protocol.Name(room, Id, name);

        protected override void Ended(End end, Reply reply)
        {
            // Nothing depends on the answer, not even on a refusal.
        }
    }
}
