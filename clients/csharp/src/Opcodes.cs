namespace Ticketing
{
    /// <summary>The first byte of a request. A successful reply uses the same letter as its request.</summary>
    internal static class RequestKind
    {
        internal const char Acquire = 'A';
        internal const char AcquireSet = 'S';
        internal const char Release = 'R';
        internal const char ReleaseSet = 'G';
    }

    /// <summary>The first byte of a reply.</summary>
    internal static class ReplyOp
    {
        internal const char Granted = 'A';
        internal const char GrantedSet = 'S';
        internal const char Released = 'R';
        internal const char ReleasedSet = 'G';
        internal const char NotHeld = 'N';
        internal const char TimedOut = 'T';
        internal const char Busy = 'B';

        /// <summary>The node isn't the leader. The reply contains the leader's slot, if the node knows it.</summary>
        internal const char Moved = 'M';

        /// <summary>The server cannot tell whether the request took effect.</summary>
        internal const char Indeterminate = 'I';

        /// <summary>The server refused the request. The reply contains an error code.</summary>
        internal const char Refused = 'E';

        /// <summary>An announcement of the cluster's leader, which doesn't answer any request.</summary>
        internal const char Leader = 'L';
    }
}
