using System.IO;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Keeps a private key out of exceptions when it was passed in place of a path.</summary>
    internal static class MisplacedSecrets
    {
        /// <summary>The start of PEM text, both plain and at each of the three offsets that it can have in Base64.</summary>
        private const string PemMark = "-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO";

        /// <summary>
        /// Throws if the path doesn't exist and looks like PEM text. Call this before opening the file, because .NET's own
        /// exceptions quote the path.
        /// </summary>
        internal static void Refuse(string setting, string? path)
        {
            if (path != null && HasPem(path) && !File.Exists(path) && !Directory.Exists(path))
            {
                throw new InvalidInputException(
                    $"{setting} (hidden: looks like PEM text, but a path is expected): it does not exist; "
                    + "save the text in a file and pass that file's path");
            }
        }

        // Base64 is often wrapped across lines.
        private static bool HasPem(string text) => Regex.IsMatch(Regex.Replace(text, @"\s+", ""), PemMark);
    }
}
