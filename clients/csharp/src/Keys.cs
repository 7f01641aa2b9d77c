using System;
using System.Collections.Generic;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Checks keys and key sets by the server's rules, before anything is sent.</summary>
    internal static class Keys
    {
        private static readonly UTF8Encoding Strict = new UTF8Encoding(false, true);

        /// <summary>Validates a key and returns its UTF-8 bytes.</summary>
        internal static byte[] Checked(string key)
        {
            ArgumentNullException.ThrowIfNull(key);

            byte[] bytes;
            try
            {
                bytes = Strict.GetBytes(key);
            }
            catch (EncoderFallbackException cause)
            {
                throw new InvalidInputException("a key must be valid Unicode; this one has a lone surrogate", cause);
            }

            if (bytes.Length < 1 || bytes.Length > Limits.KeySizeBytesMax || key.AsSpan().IndexOfAny(' ', '\n', '\r') >= 0)
            {
                string start = key.Substring(0, Math.Min(key.Length, Limits.KeySizeBytesMax));
                throw new InvalidInputException(
                    $"key \"{Escaped(start)}\" ({bytes.Length} bytes): a key must be 1 to {Limits.KeySizeBytesMax} bytes of "
                    + "UTF-8, with no spaces or line breaks; Broker.KeyForName turns any name into a key");
            }

            return bytes;
        }

        /// <summary>Returns the keys of a set in ascending byte order without duplicates.</summary>
        internal static byte[][] CheckedSet(IEnumerable<string> keys)
        {
            ArgumentNullException.ThrowIfNull(keys);

            var sorted = new SortedSet<byte[]>(new Bytewise());
            foreach (string key in keys)
            {
                sorted.Add(Checked(key));
            }

            if (sorted.Count < 1 || sorted.Count > Limits.SetKeyCountMax)
            {
                throw new InvalidInputException(
                    $"the key set has {sorted.Count} keys; expected 1 to {Limits.SetKeyCountMax} distinct keys");
            }

            var result = new byte[sorted.Count][];
            sorted.CopyTo(result);
            return result;
        }

        /// <summary>Returns the key for a name, by the rule that the clients of all languages share.</summary>
        internal static string ForName(string name)
        {
            string key = Regex.Replace(name, "[ \n\r%#]", match => $"%{(int)match.Value[0]:X2}");
            byte[] bytes = NameBytes(key);
            if (bytes.Length <= Limits.NameKeySizeBytesMax)
            {
                return key;
            }

            int headSize = Limits.NameHeadSizeBytesMax;
            while (ContinuesACharacter(bytes[headSize]))
            {
                headSize--;
            }

            return Strict.GetString(bytes, 0, headSize) + "#" + Convert.ToHexStringLower(SHA256.HashData(bytes));
        }

        /// <summary>Formats the keys for an error or warning: quoted, escaped and separated by commas.</summary>
        internal static string Quoted(byte[][] keys) => "\"" + Escaped(string.Join("\", \"", Names(keys))) + "\"";

        /// <summary>Returns checked keys as strings.</summary>
        internal static IReadOnlyList<string> Names(byte[][] keys) => Array.ConvertAll(keys, Strict.GetString);

        /// <summary>
        /// Escapes the characters that could control a terminal, forge a line of a log or reorder the text.
        /// </summary>
        internal static string Escaped(string text) =>
            Regex.Replace(text, @"[\p{Cc}\u061C\u200E\u200F\u202A-\u202E\u2066-\u2069]", match => $"\\u{(int)match.Value[0]:x4}");

        private static bool ContinuesACharacter(byte next) => (next & 0xC0) == 0x80;

        private static byte[] NameBytes(string name)
        {
            try
            {
                return name.Length > 0 ? Strict.GetBytes(name) : throw new InvalidInputException("the lock's name must not be empty");
            }
            catch (EncoderFallbackException cause)
            {
                throw new InvalidInputException("the lock's name contains a lone surrogate; it must be valid Unicode", cause);
            }
        }

        private sealed class Bytewise : IComparer<byte[]>
        {
            public int Compare(byte[]? left, byte[]? right) => left.AsSpan().SequenceCompareTo(right);
        }
    }
}
