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
    /// <summary>The settings of a broker.</summary>
    public sealed class BrokerOptions
    {
        /// <summary>
        /// Creates options without addresses. Add them through <see cref="Addresses"/>, <see cref="WithUrl"/> or
        /// <see cref="WithEnvironment"/>.
        /// </summary>
        public BrokerOptions()
        {
        }

        /// <summary>Creates options for a single server or a cluster.</summary>
        /// <param name="addresses">
        /// The address of a single server, or the addresses of a cluster's 3 or 5 nodes in any order.
        /// </param>
        public BrokerOptions(params string[] addresses)
        {
            Addresses = addresses.ToList();
        }

        /// <summary>
        /// The address of a single server, or the addresses of a cluster's 3 or 5 nodes in any order. Write each as
        /// <c>host:port</c> or <c>[ipv6]:port</c>. The default port is 5225.
        /// </summary>
        public IList<string> Addresses { get; set; } = new List<string>();

        /// <summary>
        /// The 64 hexadecimal digits that identify a cluster, which each node prints at startup. Leave this <c>null</c> for a
        /// single server.
        /// </summary>
        public string? Fingerprint { get; set; }

        /// <summary>
        /// The client token, 16–4096 bytes. A final line end is dropped. Required unless all addresses are loopback addresses.
        /// Configuration binding decodes this property as base64, so pass a configured token to <see cref="WithToken"/> instead.
        /// </summary>
        public byte[]? Token { get; set; }

        /// <summary>
        /// The TLS settings. With the default, <c>null</c>, TLS is off unless the URL or the environment turns it on.
        /// </summary>
        public TlsOptions? Tls { get; set; }

        /// <summary>
        /// How many acquires may be pending at once: 1–16,384, and 1024 by default. Further acquires fail with
        /// <see cref="ClientCapacityException"/>.
        /// </summary>
        public int PendingCountMax { get; set; } = Limits.PendingCountDefault;

        /// <summary>An optional listener that receives the broker's events, for metrics and logs.</summary>
        public BrokerListener? Listener { get; set; }

        /// <summary>
        /// The name under which operators see this client as a holder or a waiter: 1–96 bytes of UTF-8 without <c>://</c>, or
        /// <c>off</c> to send no name. If it is <c>null</c>, the name is <c>TICKETING_CLIENT_NAME</c>, or else
        /// <c>host/pid/program</c>. Servers log it, so it must contain no secret.
        /// </summary>
        public string? ClientName { get; set; }

        /// <summary>
        /// Looks up an environment variable, using the function passed to <see cref="WithEnvironment"/> if there was one.
        /// </summary>
        internal Func<string, string?> LookUpVariable { get; private set; } = Environment.GetEnvironmentVariable;

        internal WallClock WallClock { get; set; } = WallClock.System;

        /// <summary>Lets tests substitute a long-wait warning with shorter delays.</summary>
        internal WaitWarning? WaitWarning { get; set; }

        /// <summary>The settings that were read from a URL or the environment, if any.</summary>
        internal Target? Origin { get; private set; }

        /// <summary>The absolute path of the file from which <see cref="Completed"/> read the token, unless that was a pipe.</summary>
        internal string? TokenFile { get; private set; }

        /// <summary>Whether <see cref="Completed"/> chose the default address, because nothing specified any.</summary>
        internal bool HasDefaultAddress { get; private set; }

        /// <summary>
        /// Reads settings from a URL: <c>ticketing://[TOKEN@]HOST[:PORT][,…][?fingerprint=HEX&amp;token_file=PATH]</c>. Use
        /// <c>ticketings://</c> for TLS, which also allows the <c>ca</c> and <c>server_name</c> parameters.
        /// </summary>
        /// <remarks>
        /// This method doesn't change the properties of these options. You can set properties to add settings, but not to
        /// contradict the URL. Files named in the URL are read when the broker is created. If a server refuses the token,
        /// the broker reads the token file again, unless it is a pipe.
        /// </remarks>
        /// <param name="url">
        /// The URL. It replaces the settings from any earlier call of this method or <see cref="WithEnvironment"/>.
        /// </param>
        /// <returns>The same options.</returns>
        /// <exception cref="InvalidInputException">The URL is invalid.</exception>
        public BrokerOptions WithUrl(string url)
        {
            Origin = new Url("the URL").Parse(url ?? throw new ArgumentNullException(nameof(url)));
            LookUpVariable = Environment.GetEnvironmentVariable;
            return this;
        }

        /// <summary>
        /// Reads settings from <c>TICKETING_URL</c>, as <see cref="WithUrl"/> does, and from the other environment variables that
        /// configure a connection, such as <c>TICKETING_TOKEN_FILE</c>. The default address is <c>127.0.0.1:5225</c>.
        /// </summary>
        /// <param name="variables">
        /// An optional function to use instead of the process's environment. It returns a variable's value, or <c>null</c> if it
        /// isn't set. Only <c>TICKETING_CLIENT_NAME</c> falls back to the process's environment.
        /// </param>
        /// <returns>The same options.</returns>
        /// <exception cref="InvalidInputException">A variable is invalid, or contradicts another.</exception>
        public BrokerOptions WithEnvironment(Func<string, string?>? variables = null)
        {
            LookUpVariable = variables ?? Environment.GetEnvironmentVariable;
            Origin = new Variables(LookUpVariable).Read();
            return this;
        }

        /// <summary>Sets the client token, which authenticates your program, from a string.</summary>
        /// <param name="token">16–4096 bytes of UTF-8.</param>
        /// <returns>The same options.</returns>
        public BrokerOptions WithToken(string token)
        {
            Token = Encoding.UTF8.GetBytes(token);
            return this;
        }

        /// <summary>Returns these options merged with the settings from the URL or the environment. Throws if they conflict.</summary>
        internal BrokerOptions Completed()
        {
            if (Origin is null)
            {
                return this;
            }

            Target given = Tls?.AsTarget() ?? new Target();
            given.Addresses = Addresses.Count == 0 ? null : Addresses.Select(text => Endpoint.Parse(text).Address).ToArray();
            given.Fingerprint = Fingerprint?.Trim().ToLowerInvariant();
            given.Token = Token?.Length > 0 ? Token : null;

            Target target = Origin
                .And(given, part => new InvalidInputException(
                    $"the {part} option contradicts the URL or the environment; set it in only one place"))
                .Checked();

            var completed = (BrokerOptions)MemberwiseClone();
            completed.Addresses = target.AddressesOrDefault;
            completed.HasDefaultAddress = target.Addresses is null;
            completed.Fingerprint = target.Fingerprint;
            (completed.Token, completed.TokenFile) = target.TokenFile is null ? (target.Token, null) : Tokens.Read(target.TokenFile);
            completed.Tls = TlsOptions.Of(target, Tls);
            return completed;
        }
    }

    /// <summary>
    /// How long an acquire waits for a lock, and how long the lock lasts. Immutable, so you can reuse it for many calls.
    /// </summary>
    public sealed class AcquireOptions
    {
        /// <summary>Creates the options for an acquire with the given wait and lease.</summary>
        /// <param name="wait">
        /// How long to wait for the lock before throwing <see cref="LockTimeoutException"/>: 0–255 s, rounded up to whole
        /// seconds. A wait of 0 tries once without queueing.
        /// </param>
        /// <param name="lease">
        /// How long the lock lasts unless you release it: 1–250 whole seconds. Without <see cref="WithHoldMax"/>, allow 3 s more
        /// than the work needs, because queueing can use about 2 s of the lease.
        /// </param>
        /// <param name="budget">
        /// How much of the lease must remain when you get the lock. With less, the call releases the lock and throws
        /// <see cref="InsufficientLeaseException"/>. It must be shorter than the lease, and defaults to 0.
        /// </param>
        /// <exception cref="InvalidInputException">A value is out of range.</exception>
        public AcquireOptions(TimeSpan wait, TimeSpan lease, TimeSpan budget = default)
        {
            if (wait < TimeSpan.Zero || wait > TimeSpan.FromSeconds(Limits.WaitSecondsMax))
            {
                throw new InvalidInputException($"wait {wait}: it must be 0 to {Limits.WaitSecondsMax} s; for a longer wait, use WithWaitMax");
            }

            if (lease.Ticks % TimeSpan.TicksPerSecond != 0
                || lease < TimeSpan.FromSeconds(Limits.LeaseSecondsMin)
                || lease > TimeSpan.FromSeconds(Limits.LeaseSecondsMax))
            {
                string remedy = lease > TimeSpan.FromSeconds(Limits.LeaseSecondsMax)
                    ? "; for longer work, ask for a long hold with WithHoldMax, or holdMax in the adapter"
                    : "";
                throw new InvalidInputException(
                    $"lease {lease}: it must be {Limits.LeaseSecondsMin} to {Limits.LeaseSecondsMax} whole seconds{remedy}");
            }

            if (budget < TimeSpan.Zero || budget >= lease)
            {
                throw new InvalidInputException(
                    $"work budget {budget}: it must be at least 0 and less than the lease of {lease}");
            }

            WaitSeconds = RoundedUp(wait);
            LeaseSeconds = (byte)(lease.Ticks / TimeSpan.TicksPerSecond);
            Budget = budget;
        }

        /// <summary>How long the call may wait in total, across all its attempts.</summary>
        internal int WaitSeconds { get; private set; }

        internal bool IsLongWait { get; private set; }

        internal byte LeaseSeconds { get; }

        internal TimeSpan Budget { get; }

        /// <summary>The longest duration of a long hold, or zero if the lease isn't renewed.</summary>
        internal TimeSpan HoldMax { get; private set; }

        /// <summary>
        /// Returns a copy that asks for a long hold: the broker renews the lease until you release the lock or this time has
        /// passed. The servers must run with <c>TICKETING_LONG_HOLDS=true</c>, or the acquire throws
        /// <see cref="HoldRefusedException"/>. If the hold is lost or reaches its limit, <see cref="Ticket.LeaseEnd"/> is
        /// cancelled.
        /// </summary>
        /// <param name="holdMax">
        /// The longest time to hold the lock, in whole seconds: at least the lease, and at most 30 days.
        /// </param>
        /// <returns>The new options.</returns>
        /// <exception cref="InvalidInputException">The value is out of range.</exception>
        public AcquireOptions WithHoldMax(TimeSpan holdMax)
        {
            TimeSpan lease = TimeSpan.FromSeconds(LeaseSeconds);
            if (holdMax.Ticks % TimeSpan.TicksPerSecond != 0
                || holdMax < lease
                || holdMax > TimeSpan.FromSeconds(Limits.HoldSecondsMax))
            {
                throw new InvalidInputException(
                    $"holdMax {holdMax}: it must be a whole number of seconds, from the lease of {lease} to 30 days");
            }

            var copy = (AcquireOptions)MemberwiseClone();
            copy.HoldMax = holdMax;
            return copy;
        }

        /// <summary>
        /// Returns a copy that replaces the wait with a long wait: the broker keeps asking for the lock for up to this time, even
        /// through an outage, and the call keeps its place in the queue. If no server queues the request for 10 s, the broker
        /// warns on standard error. Work that may outlast the lease also needs <see cref="WithHoldMax"/>.
        /// </summary>
        /// <param name="waitMax">From 0 to 7 days, rounded up to whole seconds. 0 is one immediate try.</param>
        /// <returns>The new options.</returns>
        /// <exception cref="InvalidInputException">The value is out of range.</exception>
        public AcquireOptions WithWaitMax(TimeSpan waitMax)
        {
            if (waitMax < TimeSpan.Zero || waitMax > TimeSpan.FromSeconds(Limits.LongWaitSecondsMax))
            {
                throw new InvalidInputException($"waitMax {waitMax}: it must be from 0 to 7 days");
            }

            var copy = (AcquireOptions)MemberwiseClone();
            copy.WaitSeconds = RoundedUp(waitMax);
            copy.IsLongWait = waitMax > TimeSpan.Zero;
            return copy;
        }

        private static int RoundedUp(TimeSpan wait) => (int)((wait.Ticks + TimeSpan.TicksPerSecond - 1) / TimeSpan.TicksPerSecond);
    }

    internal sealed class Endpoint
    {
        private static readonly Regex Form =
            new Regex(@"^(?:\[(?<six>[^\]\s]+)\]|(?<host>[^:\s\[\]]+))(?::(?<port>[0-9]{1,5}))?\z", RegexOptions.CultureInvariant);

        private Endpoint(string address, string host, int port)
        {
            Address = address;
            Host = host;
            Port = port;
        }

        /// <summary>The address as the program wrote it, with the default port added if it had none.</summary>
        internal string Address { get; }

        internal string Host { get; }

        internal int Port { get; }

        internal bool IsLoopback =>
            Host == "localhost" || (IPAddress.TryParse(Host, out IPAddress? address) && IPAddress.IsLoopback(address));

        internal static Endpoint Parse(string address)
        {
            if (address.Contains("://") || address.Contains('@'))
            {
                // Don't quote the address in the error, because it may contain a token.
                throw new InvalidInputException(
                    "an address must be host:port, not a URL or part of one; "
                    + "pass a URL to Broker.FromUrl or BrokerOptions.WithUrl");
            }

            address = address.Trim();
            if (address.Contains(';'))
            {
                throw new InvalidInputException(
                    $"address \"{Keys.Escaped(address)}\" contains a semicolon; "
                    + "pass each address separately, or use a URL with commas between them");
            }

            Match match = Form.Match(address);
            bool hasPort = match.Groups["port"].Success;
            int port = hasPort ? int.Parse(match.Groups["port"].Value, CultureInfo.InvariantCulture) : Limits.PortDefault;
            bool isSix = match.Groups["six"].Success;
            string host = match.Groups[isSix ? "six" : "host"].Value;

            if (!match.Success
                || port < 1
                || port > 65_535
                || (isSix && !(IPAddress.TryParse(host, out IPAddress? six) && six.AddressFamily == AddressFamily.InterNetworkV6)))
            {
                throw new InvalidInputException(
                    $"address \"{Keys.Escaped(address)}\" is invalid; expected host or host:port, "
                    + $"with an IPv6 address in brackets, such as [::1] or [::1]:{Limits.PortDefault}");
            }

            return new Endpoint(hasPort ? address : $"{address}:{port}", host, port);
        }
    }

    /// <summary>A broker's options after parsing and validation.</summary>
    internal sealed class Settings
    {
        private readonly string? tokenFile;
        private volatile byte[] token;

        internal Settings(BrokerOptions options)
        {
            Endpoints = options.Addresses.Select(Endpoint.Parse).ToArray();
            byte[]? fingerprint = options.Fingerprint is null ? null : ParseFingerprint(options.Fingerprint.Trim());
            int count = Endpoints.Length;
            if (fingerprint is null ? count != 1 : count != 3 && count != 5)
            {
                throw new InvalidInputException(
                    $"{count} addresses and {(fingerprint is null ? "no" : "a")} fingerprint: expected 1 address and no "
                    + "fingerprint for a single server, or 3 or 5 addresses and a fingerprint for a cluster");
            }

            Identity = fingerprint is null ? Identity.Single() : Identity.Member(count, fingerprint);
            HasDefaultAddress = options.HasDefaultAddress;
            WallClock = options.WallClock;
            token = CheckedToken(options, Endpoints);
            tokenFile = options.TokenFile;

            PendingCountMax = options.PendingCountMax >= 1 && options.PendingCountMax <= Limits.PendingCountMax
                ? options.PendingCountMax
                : throw new InvalidInputException(
                    $"pending limit {options.PendingCountMax}: it must be 1 to {Limits.PendingCountMax}");
            Tls = options.Tls;
            ClientName = ClientNames.Choose(options.ClientName, options.LookUpVariable);
        }

        internal Endpoint[] Endpoints { get; }

        /// <summary>Whether the address is the default, because neither the program nor the environment specified any.</summary>
        internal bool HasDefaultAddress { get; }

        internal Identity Identity { get; }

        internal WallClock WallClock { get; }

        /// <summary>The token for new connections.</summary>
        internal byte[] Token => token;

        internal TlsOptions? Tls { get; }

        internal int PendingCountMax { get; }

        /// <summary>The client name to send to servers, or <c>null</c> to send none.</summary>
        internal string? ClientName { get; }

        /// <summary>
        /// Reads the token file again, if there is one, and returns whether new connections have another token than the refused
        /// one. Call this on a connection's own thread, because reading may block.
        /// </summary>
        internal bool ReplaceToken(byte[] refused)
        {
            // A slow read of the old token must not undo another connection's read of the new one.
            if (tokenFile != null && Tokens.ReadAgain(tokenFile) is { } read && !read.SequenceEqual(refused))
            {
                token = read;
            }

            return !token.SequenceEqual(refused);
        }

        private static byte[] ParseFingerprint(string text)
        {
            if (!Regex.IsMatch(text, @"\A[0-9a-fA-F]{64}\z"))
            {
                throw new InvalidInputException(
                    $"fingerprint \"{Keys.Escaped(text)}\": it must be 64 hexadecimal digits, as printed by the server");
            }

            return Convert.FromHexString(text);
        }

        private static byte[] CheckedToken(BrokerOptions options, Endpoint[] endpoints)
        {
            byte[]? token = options.Token;
            if (token is null || token.Length == 0)
            {
                Endpoint? remote = endpoints.FirstOrDefault(endpoint => !endpoint.IsLoopback);
                // Don't quote a host from a URL: if the user left the host out, the token was parsed as the host.
                string address = options.Origin is null ? $"address {remote?.Address}" : "a remote host";
                return remote is null
                    ? Array.Empty<byte>()
                    : throw new InvalidInputException(
                        $"{address} cannot be used without a token: set the server's client token; "
                        + "only loopback addresses work without one");
            }

            return Tokens.Checked(token);
        }
    }
}
