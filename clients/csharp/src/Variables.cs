using System;
using static Ticketing.Target;

namespace Ticketing
{
    /// <summary>Reads <c>TICKETING_URL</c> and the other environment variables that configure a connection.</summary>
    internal sealed class Variables
    {
        private const string UrlName = "TICKETING_URL";

        private readonly Func<string, string?> lookUp;

        internal Variables(Func<string, string?> lookUp)
        {
            this.lookUp = lookUp;
        }

        internal Target Read()
        {
            Target url = Value(UrlName, (parser, text) => parser.Parse(text)) ?? new Target();
            var others = new Target
            {
                Addresses = Setting(Part.Addresses, (parser, text) => parser.Addresses(text)),
                Fingerprint = Setting(Part.Fingerprint, (parser, text) => parser.Fingerprint(text)),
                Token = Value(Name(Part.Token), (parser, text) => parser.Token(text)),
                TokenFile = Value(Name(Part.TokenFile), (parser, path) => path),
                Tls = Mode(Setting(Part.Tls, (parser, mode) => mode.ToLowerInvariant())),
                Ca = Value(Name(Part.Ca), (parser, path) => path),
                ServerName = Setting(Part.ServerName, (parser, name) => name),
            };

            if (others.Token != null && others.TokenFile != null)
            {
                throw Both(Name(Part.Token), Name(Part.TokenFile), "are both set");
            }

            if (others.Ca != null)
            {
                others.Tls = others.Tls is null ? TlsMode.Ca : throw Both(Name(Part.Tls), Name(Part.Ca), "are both set");
            }

            return url.And(others, part => Both(UrlName, Name(part), "contradict each other"));
        }

        private static string Name(Part part) => part switch
        {
            Part.Addresses => "TICKETING_ADDRESSES",
            Part.Fingerprint => "TICKETING_FINGERPRINT",
            Part.Token => "TICKETING_TOKEN",
            Part.TokenFile => "TICKETING_TOKEN_FILE",
            Part.Tls => "TICKETING_TLS",
            Part.Ca => "TICKETING_TLS_CA",
            _ => "TICKETING_TLS_SERVER_NAME",
        };

        private static TlsMode? Mode(string? mode) => mode switch
        {
            null => (TlsMode?)null,
            "off" => TlsMode.Off,
            "system" => TlsMode.System,
            "insecure" => TlsMode.Insecure,
            _ => throw new Url(Name(Part.Tls)).Fault("it must be off, system or insecure"),
        };

        private static string Filled(Url parser, string text) =>
            text.Length > 0 ? text : throw parser.Fault("it is empty; set a value, or remove it");

        private static Exception Both(string one, string other, string fault) =>
            new InvalidInputException($"{one} and {other} {fault}; remove one");

        /// <summary>
        /// Reads a variable and strips surrounding quotes and blanks. Not for tokens or paths, in which those characters may
        /// matter.
        /// </summary>
        private T? Setting<T>(Part part, Func<Url, string, T> parse)
            where T : class =>
            Value(Name(part), (parser, text) => parse(parser, Filled(parser, Texts.Cleaned(text))));

        /// <summary>Reads and parses a variable, or returns <c>null</c> if it isn't set.</summary>
        private T? Value<T>(string name, Func<Url, string, T> parse)
            where T : class
        {
            var parser = new Url(name);
            string? text = lookUp(name);
            if (text is null)
            {
                return null;
            }

            parser.CheckSize(text);
            if (name != UrlName && name != Name(Part.Token) && text.Contains("://"))
            {
                throw parser.Fault($"it is a URL; set {UrlName} instead");
            }

            return parse(parser, Filled(parser, text));
        }
    }
}
