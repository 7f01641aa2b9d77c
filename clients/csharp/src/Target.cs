using System;
using System.Linq;

namespace Ticketing
{
    /// <summary>How connections use TLS.</summary>
    internal enum TlsMode
    {
        Off,
        System,
        Ca,
        Insecure,

        /// <summary>Verifies the server against the system's CAs, unless another source of settings names a CA file.</summary>
        Verified,
    }

    /// <summary>
    /// The connection settings from one source, such as a URL or the environment. Settings that the source doesn't specify are
    /// <c>null</c>. A target isn't modified once it has been filled in.
    /// </summary>
    internal sealed class Target
    {
        /// <summary>The settings that two sources can disagree on.</summary>
        internal enum Part
        {
            Addresses,
            Fingerprint,
            Token,
            TokenFile,
            Tls,
            Ca,
            ServerName,
        }

        /// <summary>The servers' addresses, each including its port.</summary>
        internal string[]? Addresses { get; set; }

        internal string[] AddressesOrDefault => Addresses ?? new[] { $"127.0.0.1:{Limits.PortDefault}" };

        /// <summary>The cluster's fingerprint, in lower case.</summary>
        internal string? Fingerprint { get; set; }

        /// <summary>The client token as it was given, possibly with a trailing newline.</summary>
        internal byte[]? Token { get; set; }

        internal string? TokenFile { get; set; }

        internal TlsMode? Tls { get; set; }

        internal string? Ca { get; set; }

        internal string? ServerName { get; set; }

        /// <summary>
        /// Merges two targets into a new one. If they disagree on a setting, throws the exception that
        /// <paramref name="conflict"/> returns.
        /// </summary>
        internal Target And(Target other, Func<Part, Exception> conflict)
        {
            void Require(bool agrees, Part part)
            {
                if (!agrees)
                {
                    throw conflict(part);
                }
            }

            T? Agreed<T>(T? own, T? others, Func<T, T, bool> isSame, Part part)
                where T : class
            {
                Require(own is null || others is null || isSame(own, others), part);
                return own ?? others;
            }

            bool isNarrowed = Tls == TlsMode.Verified && (other.Tls == TlsMode.System || other.Tls == TlsMode.Ca);
            Require(Tls is null || other.Tls is null || Tls == other.Tls || isNarrowed, other.Ca is null ? Part.Tls : Part.Ca);
            Require(Tls != TlsMode.Off || other.ServerName is null, Part.ServerName);
            Require(TokenFile is null || other.Token is null, Part.Token);
            Require(Token is null || other.TokenFile is null, Part.TokenFile);

            return new Target
            {
                Addresses = Agreed(Addresses, other.Addresses, AreSame, Part.Addresses),
                Fingerprint = Agreed(Fingerprint, other.Fingerprint, string.Equals, Part.Fingerprint),
                Token = Agreed(Token, other.Token, IsSameToken, Part.Token),
                TokenFile = Agreed(TokenFile, other.TokenFile, string.Equals, Part.TokenFile),
                Tls = other.Tls ?? Tls,
                Ca = Agreed(Ca, other.Ca, string.Equals, Part.Ca),
                ServerName = Agreed(ServerName, other.ServerName, string.Equals, Part.ServerName),
            };
        }

        /// <summary>Validates the rules that can only be checked after all sources are merged, and returns this target.</summary>
        internal Target Checked()
        {
            if (ServerName != null && (Tls ?? TlsMode.Off) == TlsMode.Off)
            {
                throw new InvalidInputException(
                    "TICKETING_TLS_SERVER_NAME: it needs TLS; set TICKETING_TLS or TICKETING_TLS_CA, or remove it");
            }

            bool isCluster = AddressesOrDefault.Length > 1;
            if (isCluster == (Fingerprint is null))
            {
                throw new InvalidInputException(isCluster
                    ? "a cluster needs a fingerprint; add ?fingerprint= to the URL or set TICKETING_FINGERPRINT, "
                        + "with the 64 digits that the servers print"
                    : "a single server has no fingerprint; remove it, or list all 3 or 5 nodes");
            }

            return this;
        }

        private static bool AreSame(string[] these, string[] those) =>
            these.OrderBy(address => address, StringComparer.Ordinal)
                .SequenceEqual(those.OrderBy(address => address, StringComparer.Ordinal));

        private static bool IsSameToken(byte[] one, byte[] other) => Tokens.Checked(one).SequenceEqual(Tokens.Checked(other));
    }
}
