using System.Net.Security;
using System.Reflection;
using System.Security.Cryptography.X509Certificates;

namespace Ticketing
{
    /// <summary>
    /// Keeps .NET from downloading missing issuer certificates. If a certificate's issuer URL does not answer, .NET waits for
    /// longer than a handshake may take. .NET Standard 2.1 lacks the members that prevent this, so they are found by reflection.
    /// </summary>
    internal static class IssuerDownloads
    {
        /// <summary>The property that turns off certificate downloads, or <c>null</c> before .NET 5.</summary>
        private static readonly PropertyInfo? DisableDownloads = typeof(X509ChainPolicy).GetProperty("DisableCertificateDownloads");

        /// <summary>The property that sets a TLS handshake's chain policy, or <c>null</c> before .NET 7.</summary>
        private static readonly PropertyInfo? HandshakePolicy = typeof(SslClientAuthenticationOptions).GetProperty("CertificateChainPolicy");

        /// <summary>
        /// Returns a chain policy without revocation checks. Before .NET 5, the policy always allows certificate downloads.
        /// </summary>
        internal static X509ChainPolicy Policy(bool allowsDownloads)
        {
            var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck };
            DisableDownloads?.SetValue(policy, !allowsDownloads);
            return policy;
        }

        /// <summary>
        /// Performs the TLS handshake without downloading issuer certificates. Before .NET 7, does nothing and returns false.
        /// </summary>
        internal static bool TryAuthenticateOffline(SslStream stream, string name)
        {
            if (HandshakePolicy is null)
            {
                return false;
            }

            var options = new SslClientAuthenticationOptions { TargetHost = name };
            HandshakePolicy.SetValue(options, Policy(allowsDownloads: false));

            // The asynchronous overload needs no reflection, but would make the socket depend on the thread pool.
            typeof(SslStream).GetMethod(nameof(SslStream.AuthenticateAsClient), new[] { typeof(SslClientAuthenticationOptions) })
                .Invoke(stream, BindingFlags.DoNotWrapExceptions, null, new object[] { options }, null);
            return true;
        }
    }
}
