namespace Ticketing
{
    /// <summary>Messages that explain why a connection failed. <see cref="Router"/> puts the server's address before them.</summary>
    internal static class Reasons
    {
        /// <summary>A connection without TLS is open or has ended after a wait, and the server hasn't sent a byte.</summary>
        internal const string Silent =
            "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, "
            + "or else check the port, and any proxy or service mesh that waits for the client's first byte; "
            + "if this address is a proxy, the server behind it may be down";

        /// <summary>The server hasn't sent a byte during a connection's first attempt, so the network may just be slow.</summary>
        internal const string SilentSoFar =
            Silent + "; the wait ended while the connection was still being made, so wait longer if the server is far away";

        internal const string NobodyAtDefault =
            "nothing is listening on this address, which is the default because no URL was given; set TICKETING_URL to your server's URL";

        internal const string NewToken = "the server refused the token; trying the new one from its file";

        /// <summary>Explains a refused handshake. The server doesn't say whether the token or the fingerprint was wrong.</summary>
        internal static string Refusal(Settings settings)
        {
            bool hasToken = settings.Token.Length > 0;
            if (settings.Identity.SlotCount > 0)
            {
                return hasToken
                    ? "the cluster refused the token, or has a different fingerprint; check both"
                    : "the cluster needs a token, and none was given, or it has a different fingerprint; use the cluster's complete URL";
            }

            return hasToken
                ? $"{settings.Endpoints[0].Address} refused the token; check that it is this server's client token"
                : "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST";
        }
    }
}
