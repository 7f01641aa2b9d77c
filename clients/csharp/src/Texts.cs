using System.Linq;
using System.Text;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Strips the quotes and invisible characters that editors, shells, env files and pasting leave around a value.</summary>
    internal static class Texts
    {
        /// <summary>A UTF-8 encoding that throws on invalid input.</summary>
        internal static readonly Encoding Strict = new UTF8Encoding(false, true);

        /// <summary>Matches one "blank": white space, a control character or an invisible character.</summary>
        private const string Blank =
            @"(?:[\x01-\x20\x7F-\xA0\xAD\u034F\u061C\u115F\u1160\u1680\u180E\u2000-\u200F\u2028-\u202F\u205F-\u206F"
            + @"\u3000\u3164\uFEFF\uFFA0\uFFF9-\uFFFB]|\uDB40[\uDC00-\uDC7F])";

        private static readonly string[] QuotePairs = { "\"\"", "''", "\u201C\u201D", "\u2018\u2019" };

        /// <summary>Removes one pair of surrounding quotes, and trims blanks both outside and inside them.</summary>
        internal static string Cleaned(string text)
        {
            string trimmed = WithoutOuterBlanks(text);
            bool isQuoted = trimmed.Length >= 2 && QuotePairs.Contains($"{trimmed[0]}{trimmed[^1]}");
            return isQuoted ? WithoutOuterBlanks(trimmed[1..^1]) : trimmed;
        }

        internal static string WithoutOuterBlanks(string text) => Regex.Replace(text, $@"\A{Blank}+|(?<!{Blank}){Blank}+\z", "");

        internal static bool HasBlank(string text) => Regex.IsMatch(text, Blank);

        /// <summary>
        /// Returns a suffix for an error message that names the text's first blank or curly quote, or an empty string if it has
        /// none.
        /// </summary>
        internal static string StrayHint(string text)
        {
            Match stray = Regex.Match(text, Blank + @"|[\u2018-\u201F]");
            return stray.Success
                ? $"; it has the character U+{char.ConvertToUtf32(stray.Value, 0):X4}, which may come from pasting: remove it"
                : "";
        }
    }
}
