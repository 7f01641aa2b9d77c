using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Reads the certificates from a PEM CA file, tolerating comments, byte order marks and UTF-16.</summary>
    internal static class CaCertificates
    {
        private const string Begin = "-----BEGIN CERTIFICATE-----";
        private const string Block = Begin + "(?>([^-]*))-----END CERTIFICATE-----";
        private const string Comment = @"[#;][^\r\n]*";
        private const int ChunkSizeBytes = 16_384;
        private const byte AsciiMax = 0x7F;

        /// <summary>Returns the file's certificates, skipping damaged ones. Throws if none can be read.</summary>
        internal static IReadOnlyList<X509Certificate2> Read(string path)
        {
            MisplacedSecrets.Refuse("TLS CA file", path);

            string text;
            try
            {
                // Replace each comment with "#", which isn't Base64, so that a certificate with a comment inside counts as
                // damaged.
                text = Regex.Replace(Text(path), Comment, "#");
            }
            catch (Exception cause)
                when (cause is IOException || cause is UnauthorizedAccessException || cause is ArgumentException)
            {
                throw Invalid(path, cause.Message, cause);
            }

            X509Certificate2[] found = Regex.Matches(text, Block)
                .Select(block => Certificate(block.Groups[1].Value))
                .OfType<X509Certificate2>()
                .ToArray();
            return found.Length > 0
                ? found
                : throw Invalid(path, text.Contains(Begin) ? "its certificate is damaged" : "it contains no certificate");
        }

        /// <summary>Reads the file in chunks, because a device or a pipe doesn't report its real size.</summary>
        private static string Text(string path)
        {
            using FileStream file = File.OpenRead(path);
            using var bytes = new MemoryStream();
            var chunk = new byte[ChunkSizeBytes];
            for (int count = file.Read(chunk); count > 0; count = file.Read(chunk))
            {
                if (bytes.Length + count > Limits.CaFileSizeBytesMax)
                {
                    throw Invalid(path, $"it is larger than {Limits.CaFileSizeBytesMax >> 20} MiB");
                }

                bytes.Write(chunk, 0, count);
            }

            // PEM is ASCII, so dropping zeros and non-ASCII bytes removes BOMs and decodes UTF-16, even if encodings are mixed.
            return Encoding.ASCII.GetString(Array.FindAll(bytes.ToArray(), each => each != 0 && each <= AsciiMax));
        }

        /// <summary>Decodes the Base64 body of a PEM block. Returns <c>null</c> if the certificate is damaged.</summary>
        private static X509Certificate2? Certificate(string lines)
        {
            try
            {
                byte[] encoded = Convert.FromBase64String(Regex.Replace(lines, @"\s+", ""));
                return encoded.Length > 0 ? X509CertificateLoader.LoadCertificate(encoded) : null;
            }
            catch (Exception damaged) when (damaged is FormatException || damaged is CryptographicException)
            {
                return null;
            }
        }

        private static InvalidInputException Invalid(string path, string fault, Exception? cause = null) =>
            new InvalidInputException($"TLS CA file {path}: {fault}; use a PEM file with CA certificates", cause);
    }
}
