"""Limits and durations of the client. BEHAVIOUR.md, "Settings" and "Time"."""

from dataclasses import dataclass
from typing import Final

# Protocol, "Request frames".
# generated: limits
#: Shortest key, in bytes of UTF-8.
KEY_SIZE_BYTES_MIN: Final = 1
#: Longest key, in bytes of UTF-8.
KEY_SIZE_BYTES_MAX: Final = 128
#: Fewest keys of a set.
SET_KEY_COUNT_MIN: Final = 2
#: Most keys of a set.
SET_KEY_COUNT_MAX: Final = 16
#: Longest wait. 0 is one immediate try.
WAIT_SECONDS_MAX: Final = 255
#: Shortest lease.
LEASE_SECONDS_MIN: Final = 1
#: Longest lease.
LEASE_SECONDS_MAX: Final = 250
#: Shortest client token.
TOKEN_SIZE_BYTES_MIN: Final = 16
#: Longest client token.
TOKEN_SIZE_BYTES_MAX: Final = 4096
#: A cluster's fingerprint.
FINGERPRINT_SIZE_BYTES: Final = 32
# end

#: A wait of at least this many seconds was probably meant as milliseconds.
MISTAKEN_WAIT_SECONDS_MIN: Final = 1000
#: A close without a hello within this many seconds suggests a proxy whose server is down, not TLS.
PROMPT_CLOSE_SECONDS: Final = 1.0
#: Longest wait_max: 7 days.
LONG_WAIT_SECONDS_MAX: Final = 7 * 86_400
#: Longest hold: 30 days.
HOLD_SECONDS_MAX: Final = 30 * 86_400
#: How many times a long hold is renewed per lease period.
RENEWALS_PER_LEASE: Final = 3

#: Longest name of a client, in bytes of UTF-8.
CLIENT_NAME_SIZE_BYTES_MAX: Final = 96
#: Longest host name in the default client name, so that the process id always fits.
CLIENT_NAME_HOST_SIZE_BYTES_MAX: Final = 64

#: The port to use if an address doesn't specify one.
PORT_DEFAULT: Final = 5225
CA_FILE_SIZE_BYTES_MAX: Final = 4 << 20
TOKEN_FILE_SIZE_BYTES_MAX: Final = 256 << 10
#: Longest URL or environment variable. Valid values fit even with every byte percent-encoded.
SETTING_SIZE_BYTES_MAX: Final = 64 << 10

PENDING_LIMIT_DEFAULT: Final = 1024
PENDING_LIMIT_MAX: Final = 16_384

#: Limit on unanswered requests per session. Further requests stay queued, so that a silent server
#: costs little memory.
OUTSTANDING_MAX: Final = 2 * PENDING_LIMIT_MAX

#: Limit on releases and withdrawals that are retried in the background. Beyond it, the broker gives
#: up and lets the lease expire.
BACKGROUND_RETRY_COUNT_MAX: Final = 16_384

#: An adapter's call waits at least this long for room under the pending limit, even if its own wait
#: is shorter.
TURN_SECONDS_MIN: Final = 5
#: Limit on messages queued for a slow log handler. Beyond it, the oldest message is dropped.
LOG_BACKLOG_COUNT_MAX: Final = 1024

#: How many of a host's IP addresses are tried.
ADDRESS_COUNT_MAX: Final = 16

#: A fork waits for a running DNS lookup until the lookup is this old. An older lookup is assumed to
#: be waiting for the network, and so to hold no lock of the C library. The same limit applies to a
#: thread that is exiting.
FORK_WAIT_SECONDS_MAX: Final = 2.0

#: If the wall clock gains more than this on the monotonic one, the machine was suspended.
SUSPENSION_SECONDS_MIN: Final = 0.05

#: Connections to a single server, so that the loss of one does not interrupt service.
CONNECTIONS_SINGLE: Final = 2

#: A batch of requests stops growing at this size. If the connection breaks, the whole batch counts
#: as sent, so its acquires have to be withdrawn.
BATCH_SIZE_BYTES_MAX: Final = 64 << 10


@dataclass(frozen=True)
class Timing:
    """The client's timeouts and pauses, in seconds. Tests override them."""

    #: Timeout for a DNS lookup. It is long because a resolver waits 5 s for each name server.
    look_up: float = 30.0
    #: Time for TCP to connect to one address.
    connect: float = 5.0
    #: Time after which the next address of a host is tried too.
    connect_stagger: float = 0.25
    #: Time for TLS and the protocol's handshake together.
    handshake: float = 10.0
    #: First pause before reconnecting. It doubles after each failure.
    backoff_min: float = 0.1
    backoff_max: float = 3.2
    #: The reconnect pause is shortened to this when a reply names the node as the leader.
    backoff_hinted: float = 0.1
    #: A session at least this long resets the back-off.
    session_long: float = 1.0
    #: Time for an acquire with wait 0 to find a server that accepts it.
    immediate_find: float = 5.0
    #: Time between probes while an acquire is waiting and no other replies arrive.
    probe_pause: float = 1.0
    #: How long an acquire's reply may take beyond its wait, and how long a probe's reply may take.
    answer_grace: float = 5.0
    #: Time between two checks for a refused token, while a long wait needs a connection.
    token_check: float = 5.0
    #: A request that stays unanswered for this long is assumed to be in a server's queue.
    taken_after: float = 2.0
    #: How long a long wait may be in no server's queue before the broker logs a warning.
    warning_delay: float = 10.0
    #: Minimum time between a broker's warnings about long waits.
    warning_pause: float = 60.0
    #: Total time for a release's attempts before it moves to the background. It also limits a
    #: hold's first renewal, and a withdrawal that no caller is waiting for.
    release_window: float = 5.0
    #: Time to wait for an answer before the release is sent again.
    release_attempt: float = 2.0
    #: First pause between attempts of one call. It doubles each time.
    retry_min: float = 0.01
    retry_max: float = 0.1
    #: Time that closing waits for pending releases and withdrawals.
    close_drain: float = 5.0
    #: Time that closing a blocking broker waits for its last messages to be logged.
    close_log: float = 1.0
    #: Background retries stop this long after the release or withdrawal began.
    background_window: float = 600.0
    #: Pause between background retries.
    background_pause: float = 1.0
    #: A liveness check starts if the server sends nothing for this long while a release, renewal,
    #: withdrawal or probe is unanswered.
    liveness_timeout: float = 2.0
    #: How long a liveness check waits for any data before it closes the connection.
    liveness_grace: float = 0.5
    #: Extra time before a liveness check if other data has arrived since the unanswered request was
    #: sent. The server was alive then, and the request may have to wait for slow disk syncs.
    slow_reply_grace: float = 3.0
    #: How much longer than a call's own deadline a blocked caller waits for the broker's thread.
    caller_margin: float = 1.0
    #: How long an interrupted blocking acquire waits for its withdrawal to be written.
    interrupt_flush: float = 0.1
    #: How often to check whether the machine was suspended, while on_lease_end is waiting.
    lease_watch: float = 1.0
    #: How long the event loop has to respond before the renewal thread renews its overdue holds.
    loop_answer: float = 0.25
