using System;

namespace Ticketing
{
    /// <summary>
    /// The client's limits with their units. Those of the protocol are explained in the handbook's "Client protocol".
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

        /// <summary>Longest key for a name. It leaves room for the suffix of a minimum hold's key.</summary>
        internal const int NameKeySizeBytesMax = 124;

        /// <summary>How much of a longer name stays readable before its hash.</summary>
        internal const int NameHeadSizeBytesMax = 59;

        /// <summary>Longest time of a long wait: 7 days.</summary>
        internal const int LongWaitSecondsMax = 7 * 86_400;

        /// <summary>Longest hold: 30 days.</summary>
        internal const int HoldSecondsMax = 30 * 86_400;

        /// <summary>Renewals of a long hold in the time of one lease.</summary>
        internal const int RenewalsPerLease = 3;

        /// <summary>Pending acquires of a broker.</summary>
        internal const int PendingCountDefault = 1024;

        internal const int PendingCountMax = 16_384;

        /// <summary>Longest client name, in bytes of UTF-8.</summary>
        internal const int ClientNameSizeBytesMax = 96;

        /// <summary>Longest host in the default client name, so that the process id always fits.</summary>
        internal const int ClientHostSizeBytesMax = 64;

        /// <summary>Bytes of requests per write.</summary>
        internal const int WriteBatchSizeBytes = 16_384;

        /// <summary>How long a connection may be idle before TCP asks whether it still exists.</summary>
        internal const int KeepAliveIdleSeconds = 20;

        /// <summary>The time between these questions.</summary>
        internal const int KeepAliveIntervalSeconds = 5;

        /// <summary>After so many unanswered questions, the connection is lost.</summary>
        internal const int KeepAliveCount = 3;

        /// <summary>Releases and withdrawals of a broker that go on after their time.</summary>
        internal const int UnwantedCountMax = 16_384;

        /// <summary>The addresses of one name that are tried.</summary>
        internal const int AddressCountMax = 16;

        /// <summary>The port of an address that has none.</summary>
        internal const int PortDefault = 5225;

        internal const int CaFileSizeBytesMax = 4 << 20;

        internal const int TokenFileSizeBytesMax = 256 << 10;

        /// <summary>Longest URL or variable. A valid one with every byte escaped is shorter.</summary>
        internal const int SettingSizeBytesMax = 64 << 10;

        /// <summary>The thread of a loop ends if it has had nothing to do for so long.</summary>
        internal static readonly TimeSpan LoopIdle = TimeSpan.FromSeconds(10);

        /// <summary>How long the lookup of a name may take. A resolver asks its next name server only after 5 s.</summary>
        internal static readonly TimeSpan Lookup = TimeSpan.FromSeconds(30);

        /// <summary>After this time, the next address of a name is tried too.</summary>
        internal static readonly TimeSpan AddressDelay = TimeSpan.FromMilliseconds(250);

        /// <summary>For each address of a name.</summary>
        internal static readonly TimeSpan Connect = TimeSpan.FromSeconds(5);

        /// <summary>Includes the TLS handshake.</summary>
        internal static readonly TimeSpan Handshake = TimeSpan.FromSeconds(10);

        internal static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(100);
        internal static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(3_200);

        /// <summary>After a session of at least this length, the back-off starts again at its minimum.</summary>
        internal static readonly TimeSpan LongSession = TimeSpan.FromSeconds(1);

        /// <summary>
        /// How long after its wait an acquire may be neither answered nor withdrawn, and how long a server may be silent after
        /// a probe.
        /// </summary>
        internal static readonly TimeSpan AnswerGrace = TimeSpan.FromSeconds(5);

        /// <summary>A long wait without a connection checks this often whether its token is refused.</summary>
        internal static readonly TimeSpan TokenCheckPause = TimeSpan.FromSeconds(5);

        /// <summary>A request that stays unanswered on its session for so long counts as taken into the server's queue.</summary>
        internal static readonly TimeSpan Taken = TimeSpan.FromSeconds(2);

        /// <summary>A long wait that no server has taken for so long causes a warning.</summary>
        internal static readonly TimeSpan WarningDelay = TimeSpan.FromSeconds(10);

        /// <summary>The least time between two such warnings of a broker.</summary>
        internal static readonly TimeSpan WarningPause = TimeSpan.FromSeconds(60);

        /// <summary>How long an acquire with wait 0 may search for a server.</summary>
        internal static readonly TimeSpan Immediate = TimeSpan.FromSeconds(5);

        /// <summary>How long a release is retried, and a withdrawal without a waiting caller.</summary>
        internal static readonly TimeSpan ReleaseWindow = TimeSpan.FromSeconds(5);

        /// <summary>How long an attempt of a release may be unanswered before the next one is sent.</summary>
        internal static readonly TimeSpan ReleaseAttempt = TimeSpan.FromSeconds(2);

        /// <summary>How long a release or a withdrawal goes on in the background.</summary>
        internal static readonly TimeSpan UnwantedWindow = TimeSpan.FromSeconds(600);

        /// <summary>The pause between its attempts, once no caller waits for it.</summary>
        internal static readonly TimeSpan UnwantedPause = TimeSpan.FromSeconds(1);

        /// <summary>How long closing may take, even if a task of the broker is blocked.</summary>
        internal static readonly TimeSpan Close = TimeSpan.FromSeconds(6);

        /// <summary>
        /// A session is suspected if no byte has come for so long after a release, a withdrawal or a probe.
        /// </summary>
        internal static readonly TimeSpan Silence = TimeSpan.FromSeconds(2);

        /// <summary>A suspected session must receive a byte within this time.</summary>
        internal static readonly TimeSpan Suspicion = TimeSpan.FromMilliseconds(500);

        /// <summary>A wall clock that gains more than this on the monotonic one shows a suspension.</summary>
        internal static readonly TimeSpan ClockTolerance = TimeSpan.FromMilliseconds(50);

        /// <summary>The longest time between two looks at the clocks while a program waits for the end of a lease.</summary>
        internal static readonly TimeSpan LeaseCheckPause = TimeSpan.FromSeconds(1);

        /// <summary>How long an acquire may wait before a probe is sent, and the time between probes.</summary>
        internal static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

        internal static readonly TimeSpan RetryPauseMin = TimeSpan.FromMilliseconds(10);
        internal static readonly TimeSpan RetryPauseMax = TimeSpan.FromMilliseconds(100);
    }
}
