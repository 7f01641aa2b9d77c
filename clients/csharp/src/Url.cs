using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;

namespace Ticketing
{
    /// <summary>Parses a URL and its parts. Errors don't quote the input, because any part of it could be a misplaced token.</summary>
    internal sealed class Url
    {
        private const string Form = @"\A(?is)ticketing(?<tls>s?)://(?<authority>[^/?]*)(?<path>[^?]*)\??(?<query>.*)\z";

        private static readonly string[] Known = { "fingerprint", "token_file", "ca", "server_name" };

        private readonly string source;

        /// <param name="source">What to call the input in error messages, such as <c>TICKETING_URL</c>.</param>
        internal Url(string source)
        {
            this.source = source;
        }

        /// <summary>Throws if a URL or environment variable is too long to be valid.</summary>
        internal void CheckSize(string text) => Require(
            text.Length <= Limits.SettingSizeBytesMax,
            $"it is longer than {Limits.SettingSizeBytesMax} bytes; check where its value comes from");

        internal Target Parse(string text)
        {
            CheckSize(text);
            string cleaned = Texts.Cleaned(text);
            try
            {
                return ParseCleaned(cleaned);
            }
            catch (InvalidInputException fault)
            {
                throw new InvalidInputException(fault.Message + Texts.StrayHint(cleaned));
            }
        }

        internal byte[] Token(string text)
        {
            byte[] token = Encoding.UTF8.GetBytes(text);
            Tokens.Checked(token, source);
            return token;
        }

        internal string[] Addresses(string list)
        {
            Require(!list.Contains(';'), "it contains a semicolon between hosts; separate them with commas");
            string[] addresses = list.Split(',').Select(address => Address(Texts.WithoutOuterBlanks(address))).ToArray();
            int count = addresses.Length;
            Require(
                count == 1 || count == 3 || count == 5,
                $"it has {count} hosts; expected 1 for a single server, or 3 or 5 for a cluster");
            return addresses;
        }

        internal string Fingerprint(string text)
        {
            Require(
                text.Length == 64 && text.All(Uri.IsHexDigit),
                "the fingerprint must be 64 hexadecimal digits, as printed by the server");
            return text.ToLowerInvariant();
        }

        internal InvalidInputException Fault(string fault) => new InvalidInputException($"{source}: {fault}");

        private Target ParseCleaned(string text)
        {
            Match url = Regex.Match(text, Form, RegexOptions.CultureInvariant);
            Require(url.Success, "it must begin with ticketing:// or, for TLS, with ticketings://");
            Require(
                !url.Value.Any(next => next == '#' || next == ' ' || char.IsControl(next)),
                "it contains a #, a space or a control character; escape # as %23, a space as %20, and so on");
            Require(url.Groups["path"].Length <= 1, "it contains a path; remove it, or escape any / in the token as %2F");

            string authority = url.Groups["authority"].Value;
            int at = authority.LastIndexOf('@');
            Require(at != 0, "the token before the @ is empty; add the token, or remove the @");
            var target = new Target
            {
                Token = at < 0 ? null : Token(Decoded(authority.Substring(0, at), "the token")),
                Addresses = Addresses(authority.Substring(at + 1)),
            };

            Dictionary<string, string> parameters = Parameters(url.Groups["query"].Value);
            target.TokenFile = parameters.GetValueOrDefault("token_file");
            target.Ca = parameters.GetValueOrDefault("ca");
            target.ServerName = parameters.TryGetValue("server_name", out string? name) ? ServerName(Texts.Cleaned(name)) : null;
            target.Tls = url.Groups["tls"].Length == 0 ? TlsMode.Off : target.Ca is null ? TlsMode.Verified : TlsMode.Ca;

            Require(
                target.Tls != TlsMode.Off || (target.Ca ?? target.ServerName) is null,
                "ca and server_name need TLS; start the URL with ticketings://, or remove them");
            Require(target.Token is null || target.TokenFile is null, "it contains both a token and token_file; remove one of them");
            target.Fingerprint = parameters.TryGetValue("fingerprint", out string? digits) ? Fingerprint(Texts.Cleaned(digits)) : null;
            return target;
        }

        private void Require(bool condition, string fault)
        {
            if (!condition)
            {
                throw Fault(fault);
            }
        }

        private string ServerName(string name) =>
            name.Length > 0 && !Texts.HasBlank(name)
                ? name
                : throw Fault("server_name is empty or contains whitespace; use a name from the certificate");

        private string Address(string address)
        {
            Match six = Regex.Match(address, @"\A\[([0-9a-fA-F:.]+)\](?::(.*))?\z");
            if (IPAddress.TryParse(six.Groups[1].Value, out IPAddress? ip) && ip.AddressFamily == AddressFamily.InterNetworkV6)
            {
                return $"[{six.Groups[1].Value}]:{Port(six.Groups[2].Success ? six.Groups[2].Value : null)}";
            }

            string[] parts = address.Split(':');
            Require(
                parts.Length <= 2 && !address.Contains('[') && !address.Contains(']'),
                "a host is invalid; put IPv6 addresses (and only those) in brackets: [::1]:5225");
            Require(
                Regex.IsMatch(parts[0], @"\A[A-Za-z0-9._-]+\z"),
                "a host is missing or invalid; expected an IP address, or a name made of letters, digits, '.', '-' and '_'");
            return $"{parts[0]}:{Port(parts.ElementAtOrDefault(1))}";
        }

        private int Port(string? digits) =>
            digits is null ? Limits.PortDefault
            : ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port > 0 ? port
            : throw Fault($"a port is invalid; expected a number from 1 to 65535, or omit it to use {Limits.PortDefault}");

        private Dictionary<string, string> Parameters(string query)
        {
            var parameters = new Dictionary<string, string>();
            foreach (string parameter in query.Length == 0 ? Array.Empty<string>() : query.Split('&'))
            {
                string[] parts = parameter.Split('=', 2);
                string name = parts[0];
                Require(
                    Known.Contains(name),
                    $"unknown parameter; expected one of {string.Join(", ", Known)}. A token goes before @, with any ? escaped as %3F");
                Require(!parameters.ContainsKey(name), $"the parameter {name} appears twice; remove one");
                Require(parts.Length == 2 && parts[1].Length > 0, $"the parameter {name} is empty; set a value, or remove it");

                parameters[name] = Decoded(parts[1], "the parameter " + name);
            }

            return parameters;
        }

        private string Decoded(string text, string part)
        {
            Require(!Regex.IsMatch(text, "%(?![0-9a-fA-F]{2})"), $"{part} contains an invalid % escape; write a literal % as %25");
            try
            {
                // Escape + first, because WebUtility would decode it as a space.
                byte[] escaped = Texts.Strict.GetBytes(text.Replace("+", "%2B"));
                string result = Texts.Strict.GetString(WebUtility.UrlDecodeToBytes(escaped, 0, escaped.Length));
                if (!result.Contains('\0'))
                {
                    return result;
                }
            }
            catch (Exception malformed) when (malformed is EncoderFallbackException || malformed is DecoderFallbackException)
            {
                // Invalid UTF-8 falls through to the error below.
            }

            throw Fault($"{part} must be UTF-8 with no NUL bytes; check its percent-encoding");
        }
    }
}
