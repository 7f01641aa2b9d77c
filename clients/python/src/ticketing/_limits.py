"""Limits and durations of the client. BEHAVIOUR.md, "Settings" and "Time"."""

from __future__ import annotations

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

#: Longest wait_max: 7 days.
LONG_WAIT_SECONDS_MAX: Final = 7 * 86_400
#: Longest hold: 30 days.
HOLD_SECONDS_MAX: Final = 30 * 86_400
#: Renewals of a long hold in the time of one lease.
RENEWALS_PER_LEASE: Final = 3

#: Longest name of a client, in bytes of UTF-8.
CLIENT_NAME_SIZE_BYTES_MAX: Final = 96
#: Longest host in the default name, so that the process id always fits.
CLIENT_NAME_HOST_SIZE_BYTES_MAX: Final = 64

#: The port of an address that has none.
PORT_DEFAULT: Final = 5225
CA_FILE_SIZE_BYTES_MAX: Final = 4 << 20
TOKEN_FILE_SIZE_BYTES_MAX: Final = 256 << 10
#: Longest URL or variable. A valid one with every byte escaped is shorter.
SETTING_SIZE_BYTES_MAX: Final = 64 << 10

PENDING_LIMIT_DEFAULT: Final = 1024
PENDING_LIMIT_MAX: Final = 16_384

#: Unanswered requests per session. Further ones wait, so that a silent server costs little memory.
OUTSTANDING_MAX: Final = 2 * PENDING_LIMIT_MAX

#: Releases and withdrawals that continue in the background. Further ones end with their leases.
BACKGROUND_RETRY_COUNT_MAX: Final = 16_384

#: How long an adapter's call with a shorter wait waits for a place under the pending limit.
TURN_SECONDS_MIN: Final = 5
#: Messages that wait for a slow log handler. A further one displaces the oldest.
LOG_BACKLOG_COUNT_MAX: Final = 1024

#: Addresses of one host that are tried.
ADDRESS_COUNT_MAX: Final = 16

#: How long after its beginning a look-up delays a fork. A slower one waits for the network, and
#: holds no lock meanwhile.
FORK_WAIT_SECONDS_MAX: Final = 2.0

#: If the wall clock gains more than this on the monotonic one, the machine was suspended.
SUSPENSION_SECONDS_MIN: Final = 0.05

#: Connections to a single server, so that the loss of one does not interrupt service.
CONNECTIONS_SINGLE: Final = 2

#: Size at which a batch of requests is full. If the connection breaks, they are all withdrawn.
BATCH_SIZE_BYTES_MAX: Final = 64 << 10


@dataclass(frozen=True)
class Timing:
    """The durations of the client in seconds. Tests use others."""

    #: Time to look up a name. A resolver asks its next name server only after 5 s.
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
    #: A pause at least this long ends when a reply names the node as the leader.
    backoff_hinted: float = 0.1
    #: A session at least this long resets the back-off.
    session_long: float = 1.0
    #: Time for an acquire with wait 0 to find a server that accepts it.
    immediate_find: float = 5.0
    #: Time after which the last proof that an acquire is not granted yet is renewed.
    probe_pause: float = 1.0
    #: Time to wait for an answer beyond the wait that was sent, and for one to a probe.
    answer_grace: float = 5.0
    #: Time between two checks for a refused token, while a long wait needs a connection.
    token_check: float = 5.0
    #: Time without an answer after which a request counts as taken into a server's queue.
    taken_after: float = 2.0
    #: Time for a server to take a long wait, before the broker warns.
    warning_delay: float = 10.0
    #: Least time between two such warnings of a broker.
    warning_pause: float = 60.0
    #: Time for all attempts of a release, from the call, and of a withdrawal without a caller.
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
    #: Time after the start of a release or withdrawal at which it ends even in the background.
    background_window: float = 600.0
    #: Pause between attempts after the release window.
    background_pause: float = 1.0
    #: Time without a byte after a release, withdrawal or probe that makes a connection suspect.
    liveness_timeout: float = 2.0
    #: Time for a suspect connection to receive a byte.
    liveness_grace: float = 0.5
    #: Time beyond the limit of a call for which a blocked caller waits for the broker's thread.
    caller_margin: float = 1.0
    #: Time between two looks for a suspension while a program waits for the end of a lease.
    lease_watch: float = 1.0
    #: Time for an event loop to show that it runs, before a thread renews its overdue holds.
    loop_answer: float = 0.25
