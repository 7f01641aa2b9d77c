using System;
using System.IO;
using System.Net;
using System.Text;

namespace Ticketing
{
    /// <summary>Chooses the client name that a broker sends to its servers. See "Client name" in BEHAVIOUR.md.</summary>
    internal static class ClientNames
    {
        private const string Variable = "TICKETING_CLIENT_NAME";

        /// <summary>Returns the name to send, or <c>null</c> for none.</summary>
        internal static string? Choose(string? option, Func<string, string?> variables)
        {
            if (option != null)
            {
                return Checked(option, "the option ClientName");
            }

            // Dns.GetHostName makes no DNS query. Environment.MachineName would cut the name at the first dot.
            return (variables(Variable) ?? Environment.GetEnvironmentVariable(Variable)) is string value
                ? Checked(value, Variable)
                : Default(Dns.GetHostName, () => $"{Environment.ProcessId}", () => Path.GetFileName(Environment.GetCommandLineArgs()[0]));
        }

        internal static string Default(Func<string> host, Func<string> pid, Func<string> program) =>
            Cut($"{Cut(Part(host), Limits.ClientHostSizeBytesMax)}/{Part(pid)}/{Part(program)}", Limits.ClientNameSizeBytesMax);

        private static string? Checked(string given, string source)
        {
            void Require(bool condition, string problem)
            {
                if (!condition)
                {
                    throw new InvalidInputException(
                        $"{source}: {problem}; use a client name of 1 to {Limits.ClientNameSizeBytesMax} bytes of UTF-8, "
                        + "or off to send no name");
                }
            }

            // Don't spend time cleaning a huge value, which is refused below anyway.
            string name = given.Length > Limits.SettingSizeBytesMax ? given : Texts.Cleaned(given);
            byte[] bytes = Encoding.UTF8.GetBytes(name);

            Require(name.Length > 0, "it is empty");
            Require(!name.Contains("://"), "it looks like a URL, which may contain a token, and names are logged");
            Require(Encoding.UTF8.GetString(bytes) == name, "it is not valid Unicode");
            Require(bytes.Length <= Limits.ClientNameSizeBytesMax, "it is too long");

            return name.Equals("off", StringComparison.OrdinalIgnoreCase) ? null : name;
        }

        private static string Part(Func<string> source)
        {
            try
            {
                string part = source();
                return string.IsNullOrEmpty(part) ? "-" : part;
            }
            catch (Exception)
            {
                // Platforms and sandboxes deny this information with different exceptions, and the broker must work without it.
                return "-";
            }
        }

        private static string Cut(string text, int sizeBytesMax)
        {
            var bytes = new byte[sizeBytesMax];
            // The encoder stops before the first character that does not fit.
            Encoding.UTF8.GetEncoder().Convert(text, bytes, true, out _, out int size, out _);
            return Encoding.UTF8.GetString(bytes, 0, size);
        }
    }
}
