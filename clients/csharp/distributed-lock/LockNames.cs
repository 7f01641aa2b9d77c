using System;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Ticketing.DistributedLock
{
    /// <summary>The rule for names that all Ticketing adapters share.</summary>
    internal static class LockNames
    {
        /// <summary>Leaves room for the suffix of other adapters' markers.</summary>
        private const int KeySizeBytesMax = 124;

        /// <summary>How much of a longer name stays readable before its hash.</summary>
        private const int HeadSizeBytesMax = 59;

        private static readonly Encoding Strict = new UTF8Encoding(false, true);

        internal static string Key(string name)
        {
            string key = Regex.Replace(name, "[ \n\r%#]", match => $"%{(int)match.Value[0]:X2}");
            byte[] bytes = Bytes(key);
            if (bytes.Length <= KeySizeBytesMax)
            {
                return key;
            }

            int headSize = HeadSizeBytesMax;
            while (ContinuesACharacter(bytes[headSize]))
            {
                headSize--;
            }

            using var hash = SHA256.Create();
            return Strict.GetString(bytes, 0, headSize) + "#" + string.Concat(hash.ComputeHash(bytes).Select(next => $"{next:x2}"));
        }

        private static bool ContinuesACharacter(byte next) => (next & 0xC0) == 0x80;

        private static byte[] Bytes(string key)
        {
            try
            {
                return key.Length > 0 ? Strict.GetBytes(key) : throw new ArgumentException("the lock's name is empty; give one", "name");
            }
            catch (EncoderFallbackException cause)
            {
                throw new ArgumentException("the lock's name has a lone surrogate; give valid Unicode", "name", cause);
            }
        }
    }
}
