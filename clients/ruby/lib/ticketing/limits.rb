# frozen_string_literal: true

module Ticketing
  # The client's limits with their units.
  # @api private
  module Limits
    # Protocol, "Request frames".
    # generated: limits
    # Shortest key, in bytes of UTF-8.
    KEY_SIZE_BYTES_MIN = 1
    # Longest key, in bytes of UTF-8.
    KEY_SIZE_BYTES_MAX = 128
    # Fewest keys of a set.
    SET_KEY_COUNT_MIN = 2
    # Most keys of a set.
    SET_KEY_COUNT_MAX = 16
    # Longest wait. 0 is one immediate try.
    WAIT_SECONDS_MAX = 255
    # Shortest lease.
    LEASE_SECONDS_MIN = 1
    # Longest lease.
    LEASE_SECONDS_MAX = 250
    # Shortest client token.
    TOKEN_SIZE_BYTES_MIN = 16
    # Longest client token.
    TOKEN_SIZE_BYTES_MAX = 4096
    # A cluster's fingerprint.
    FINGERPRINT_SIZE_BYTES = 32
    # end

    # Longest wait_max: 7 days.
    LONG_WAIT_SECONDS_MAX = 7 * 86_400
    # Longest hold: 30 days.
    HOLD_SECONDS_MAX = 30 * 86_400
    # Renewals of a long hold in the time of one lease.
    RENEWALS_PER_LEASE = 3

    # Longest name of a client, in bytes of UTF-8.
    CLIENT_NAME_SIZE_BYTES_MAX = 96
    # Longest host in the default name, so that the process id always fits.
    CLIENT_NAME_HOST_SIZE_BYTES_MAX = 64

    # The port of an address that has none.
    PORT_DEFAULT = 5225
    CA_FILE_SIZE_BYTES_MAX = 4 << 20
    TOKEN_FILE_SIZE_BYTES_MAX = 256 << 10
    # Longest URL or variable. A valid one with every byte escaped is shorter.
    SETTING_SIZE_BYTES_MAX = 64 << 10

    PENDING_LIMIT_DEFAULT = 1024
    PENDING_LIMIT_MAX = 16_384

    # Unanswered requests of one session. Further ones wait.
    OUTSTANDING_MAX = 32_768

    # Releases and withdrawals that go on after their time. Further ones end with their leases.
    BACKGROUND_RETRY_COUNT_MAX = 16_384

    # Addresses of one host that are tried.
    ADDRESS_COUNT_MAX = 16

    # How long after its beginning a look-up delays a fork. A slower one waits for the network, and holds no
    # lock meanwhile.
    FORK_WAIT_SECONDS_MAX = 2.0

    # If the wall clock gains more than this on the monotonic one, the machine was suspended.
    SUSPENSION_SECONDS_MIN = 0.05

    # Connections to a single server. If one breaks, the other still serves.
    CONNECTIONS_SINGLE = 2

    # Bytes per write, and so the requests that must be withdrawn if the connection breaks.
    BATCH_SIZE_BYTES_MAX = 64 << 10
    READ_SIZE_BYTES = 32 << 10
  end

  # All durations of the client in seconds, so that tests can use others.
  # @api private
  Timing = Struct.new(
    :look_up, # Of a name. A resolver asks its next name server only after 5 s.
    :connect, # TCP, to one address.
    :connect_stagger, # After this time, the next address of a host is tried too.
    :handshake, # Includes the TLS handshake.
    :backoff_min, # First pause before reconnecting. It doubles.
    :backoff_max,
    :session_long, # After a session of this length, the back-off starts again.
    :immediate_find, # How long an acquire with wait 0 may search for a server.
    :answer_grace, # How long after its wait an acquire may be unanswered, and a probe on a silent connection.
    :token_check, # Time between two checks for a refused token, while a long wait needs a connection.
    :taken, # After this time without an answer, an acquire counts as queued by the server.
    :outage, # How long no server may take a long wait until the broker warns.
    :warning_pause, # Between two such warnings of a broker.
    :release_window, # How long after the call a release is retried, or a withdrawal without a caller.
    :release_attempt, # How long an attempt of a release may be unanswered.
    :probe, # After this time, a connection with a waiting acquire must prove again that it is not granted.
    :retry_min, # First pause between attempts of one call. It doubles.
    :retry_max,
    :close_drain, # How long closing waits for releases and withdrawals.
    :background_window, # How long after its start a release or withdrawal goes on in the background.
    :background_pause, # Pause between attempts after the release window.
    :silence, # How long no byte may follow a release, withdrawal or probe until the connection is suspected.
    :suspicion, # How long a suspected connection has to receive a byte.
    :caller_margin, # How long after the limit of its call a caller waits for the backend.
    :lease_watch, # Time between two looks for a suspension while the program waits for the end of a lease.
    keyword_init: true
  )

  # @api private
  TIMING = Timing.new(
    connect: 5.0, handshake: 10.0, backoff_min: 0.1, backoff_max: 3.2, session_long: 1.0,
    immediate_find: 5.0, answer_grace: 5.0, release_window: 5.0, release_attempt: 2.0,
    probe: 1.0, retry_min: 0.01, retry_max: 0.1, close_drain: 5.0,
    look_up: 30.0, connect_stagger: 0.25, background_window: 600.0, background_pause: 1.0,
    silence: 2.0, suspicion: 0.5, caller_margin: 1.0, lease_watch: 1.0, token_check: 5.0,
    taken: 2.0, outage: 10.0, warning_pause: 60.0
  ).freeze
end
