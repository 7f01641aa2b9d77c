using System.Text;

namespace Ticketing
{
    /// <summary>Removes what editors, shells and env files leave around a value.</summary>
    internal static class Texts
    {
        /// <summary>Throws for what is not UTF-8.</summary>
        internal static readonly Encoding Strict = new UTF8Encoding(false, true);

        /// <summary>Without a byte order mark, outer white space and one pair of quotes.</summary>
        internal static string Cleaned(string text) => Unquoted(WithoutMark(text).Trim());

        internal static string WithoutMark(string text) => text.StartsWith('\uFEFF') ? text.Substring(1) : text;

        internal static string Unquoted(string text) =>
            text.Length >= 2 && text[0] == text[^1] && (text[0] == '"' || text[0] == '\'') ? text[1..^1] : text;
    }
}
