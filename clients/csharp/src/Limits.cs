using System;

namespace Ticketing
{
    /// <summary>
    /// The client's limits and timeouts. The protocol's own limits are explained under "Client protocol" in the handbook.
    /// </summary>
    internal static class Limits
    {
        // generated: limits
        /// <summary>Shortest key, in bytes of UTF-8.</summary>
        internal const int KeySizeBytesMin = 1;
        /// <summary>Longest key, in bytes of UTF-8.</summary>
        internal const int KeySizeBytesMax = 128;
        /// <summary>Fewest keys of a set.</summary>
        internal const int SetKeyCountMin = 2;
        /// <summary>Most keys of a set.</summary>
        internal const int SetKeyCountMax = 16;
        /// <summary>Longest wait. 0 is one immediate try.</summary>
        internal const int WaitSecondsMax = 255;
        /// <summary>Shortest lease.</summary>
        internal const int LeaseSecondsMin = 1;
        /// <summary>Longest lease.</summary>
        internal const int LeaseSecondsMax = 250;
        /// <summary>Shortest client token.</summary>
        internal const int TokenSizeBytesMin = 16;
        /// <summary>Longest client token.</summary>
        internal const int TokenSizeBytesMax = 4096;
        /// <summary>A cluster's fingerprint.</summary>
        internal const int FingerprintSizeBytes = 32;
        // end

        /// <summary>
        /// The longest key that <see cref="Broker.KeyForName"/> returns. It leaves room for the <c>#min</c> suffix, which
        /// scheduler adapters in other languages append to keep a job locked for a minimum time.
        /// </summary>
        internal const int NameKeySizeBytesMax = 124;

        /// <summary>How many bytes of an overlong name are kept in its key, in front of the hash.</summary>
        internal const int NameHeadSizeBytesMax = 59;

        /// <summary>The largest <c>waitMax</c> allowed: 7 days.</summary>
        internal const int LongWaitSecondsMax = 7 * 86_400;

        /// <summary>Longest hold: 30 days.</summary>
        internal const int HoldSecondsMax = 30 * 86_400;

        /// <summary>How many times a long hold is renewed per lease period.</summary>
        internal const int RenewalsPerLease = 3;

        /// <summary>The default limit on a broker's pending acquires.</summary>
        internal const int PendingCountDefault = 1024;

        internal const int PendingCountMax = 16_384;

        /// <summary>Longest client name, in bytes of UTF-8.</summary>
        internal const int ClientNameSizeBytesMax = 96;

        /// <summary>Longest host in the default client name, so that the process id always fits.</summary>
        internal const int ClientHostSizeBytesMax = 64;

        /// <summary>The size at which the writer stops adding requests to a batch.</summary>
        internal const int WriteBatchSizeBytes = 16_384;

        /// <summary>How long a connection may be idle before TCP sends a keepalive probe.</summary>
        internal const int KeepAliveIdleSeconds = 20;

        /// <summary>The time between TCP keepalive probes.</summary>
        internal const int KeepAliveIntervalSeconds = 5;

        /// <summary>How many keepalive probes may go unanswered before TCP drops the connection.</summary>
        internal const int KeepAliveCount = 3;

        /// <summary>The most releases and withdrawals that a broker retries in the background at once.</summary>
        internal const int BackgroundRetryCountMax = 16_384;

        /// <summary>The most IP addresses to try for one host name.</summary>
        internal const int AddressCountMax = 16;

        /// <summary>The port to use if an address doesn't specify one.</summary>
        internal const int PortDefault = 5225;

        internal const int CaFileSizeBytesMax = 4 << 20;

        internal const int TokenFileSizeBytesMax = 256 << 10;

        /// <summary>
        /// The longest URL or environment variable accepted. It leaves room for a valid URL with every byte percent-encoded.
        /// </summary>
        internal const int SettingSizeBytesMax = 64 << 10;

        /// <summary>How long a loop may be idle before its thread exits.</summary>
        internal static readonly TimeSpan LoopIdle = TimeSpan.FromSeconds(10);

        /// <summary>
        /// The timeout for a DNS lookup. It is generous because a resolver waits 5 s before it tries its next name server.
        /// </summary>
        internal static readonly TimeSpan Lookup = TimeSpan.FromSeconds(30);

        /// <summary>How long to wait for one IP address before trying the host's next address in parallel.</summary>
        internal static readonly TimeSpan AddressDelay = TimeSpan.FromMilliseconds(250);

        /// <summary>The TCP connect timeout for each IP address.</summary>
        internal static readonly TimeSpan Connect = TimeSpan.FromSeconds(5);

        /// <summary>The timeout for the TLS and protocol handshakes together.</summary>
        internal static readonly TimeSpan Handshake = TimeSpan.FromSeconds(10);

        /// <summary>A close without a hello within this time suggests a proxy whose server is down, not a server with TLS.</summary>
        internal static readonly TimeSpan PromptClose = TimeSpan.FromSeconds(1);

        internal static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(100);
        internal static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(3_200);

        /// <summary>After a session of at least this length, the back-off starts again at its minimum.</summary>
        internal static readonly TimeSpan LongSession = TimeSpan.FromSeconds(1);

        /// <summary>
        /// How long past the end of its wait an acquire keeps waiting for an answer or a confirmed withdrawal. A session with
        /// waiting acquires is also closed if its server stays silent for this long after a probe.
        /// </summary>
        internal static readonly TimeSpan AnswerGrace = TimeSpan.FromSeconds(5);

        /// <summary>How often a long wait checks whether the broker cannot connect because its client token is refused.</summary>
        internal static readonly TimeSpan TokenCheckPause = TimeSpan.FromSeconds(5);

        /// <summary>An acquire that stays unanswered for this long is assumed to be in the server's queue.</summary>
        internal static readonly TimeSpan Taken = TimeSpan.FromSeconds(2);

        /// <summary>How long a long wait may fail to get into any server's queue before the broker warns.</summary>
        internal static readonly TimeSpan WarningDelay = TimeSpan.FromSeconds(10);

        /// <summary>The minimum time between a broker's warnings about long waits.</summary>
        internal static readonly TimeSpan WarningPause = TimeSpan.FromSeconds(60);

        /// <summary>How long disposing a ticket waits for the warning about a lost lock to be written.</summary>
        internal static readonly TimeSpan WarningWriteMax = TimeSpan.FromSeconds(1);

        /// <summary>How long an acquire with wait 0 may search for a server.</summary>
        internal static readonly TimeSpan Immediate = TimeSpan.FromSeconds(5);

        /// <summary>
        /// How long a release, or a withdrawal that no caller waits for, is retried before it moves to the slower background
        /// retries.
        /// </summary>
        internal static readonly TimeSpan ReleaseWindow = TimeSpan.FromSeconds(5);

        /// <summary>How long an attempt of a release may be unanswered before the next one is sent.</summary>
        internal static readonly TimeSpan ReleaseAttempt = TimeSpan.FromSeconds(2);

        /// <summary>How long background retries last, counting the 5 s of quick retries that precede them.</summary>
        internal static readonly TimeSpan BackgroundRetryWindow = TimeSpan.FromSeconds(600);

        /// <summary>The pause between background retries of a release or withdrawal.</summary>
        internal static readonly TimeSpan BackgroundRetryPause = TimeSpan.FromSeconds(1);

        /// <summary>How long closing may take, even if a task of the broker is blocked.</summary>
        internal static readonly TimeSpan Close = TimeSpan.FromSeconds(6);

        /// <summary>
        /// How long the server may stay silent after a release, renewal, withdrawal or probe before a liveness check starts.
        /// </summary>
        internal static readonly TimeSpan Silence = TimeSpan.FromSeconds(2);

        /// <summary>
        /// Extra time before a liveness check if other data has arrived since the unanswered request was sent. The server was
        /// alive then, and the request may have to wait for slow disk syncs.
        /// </summary>
        internal static readonly TimeSpan SlowReplyGrace = TimeSpan.FromSeconds(3);

        /// <summary>How long a liveness check waits for the server to send something before it closes the session.</summary>
        internal static readonly TimeSpan LivenessCheck = TimeSpan.FromMilliseconds(500);

        /// <summary>
        /// If the wall clock gains more than this on the monotonic clock, the machine is assumed to have been suspended.
        /// </summary>
        internal static readonly TimeSpan ClockTolerance = TimeSpan.FromMilliseconds(50);

        /// <summary>The longest time between two checks of whether a watched lease has ended.</summary>
        internal static readonly TimeSpan LeaseCheckPause = TimeSpan.FromSeconds(1);

        /// <summary>How long an acquire may wait before a probe is sent, and the time between probes.</summary>
        internal static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

        internal static readonly TimeSpan RetryPauseMin = TimeSpan.FromMilliseconds(10);
        internal static readonly TimeSpan RetryPauseMax = TimeSpan.FromMilliseconds(100);
    }
}
