using System.IO;
using System.Linq;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Keeps a secret out of exceptions when it was passed in place of a path.</summary>
    internal static class MisplacedSecrets
    {
        /// <summary>The start of PEM text, both plain and at each of the three offsets that it can have in Base64.</summary>
        private const string PemMark = "-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO";

        /// <summary>A line with a token like those that <c>cluster new</c> and <c>openssl rand -hex 32</c> generate.</summary>
        private const string TokenLine = @"\A[\s""'\uFEFF]*[0-9A-Fa-f]{64}[\s""'\uFEFF]*\z";

        /// <summary>
        /// Throws if the path doesn't exist and looks like PEM text or a token. Call this before opening the file, because .NET's own
        /// exceptions quote the path.
        /// </summary>
        internal static void Refuse(string setting, string? path)
        {
            if (path != null && LooksSecret(path) && !File.Exists(path) && !Directory.Exists(path))
            {
                throw new InvalidInputException(
                    $"{setting} (hidden: looks like PEM text or a token, but a path is expected): it does not exist; "
                    + "save the text in a file and pass that file's path");
            }
        }

        private static bool LooksSecret(string text)
        {
            // Base64 is often wrapped across lines.
            string joined = Regex.Replace(text, @"\s+", "");
            return Regex.IsMatch(joined, PemMark) || text.Split('\n').Any(line => Regex.IsMatch(line, TokenLine));
        }
    }
}
