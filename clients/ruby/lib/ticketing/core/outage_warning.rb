# frozen_string_literal: true

module Ticketing
  # Warns of long waits that no server takes, which would otherwise look like healthy standbys. All calls of a
  # broker share it, and with it the pause between two warnings. No I/O.
  # @api private
  class OutageWarning
    def initialize(router, callbacks, timing)
      @router = router
      @callbacks = callbacks
      @timing = timing
      @quiet_until = -Float::INFINITY
    end

    # Warns if it is time to. No server has taken the call for that many seconds.
    def check(key, seconds, now, was_busy:)
      return if seconds < @timing.outage || now < @quiet_until

      @quiet_until = now + @timing.warning_pause
      cause = @router.leaderless
      cause = BusyError.new if was_busy && cause.is_a?(NoLeaderError)
      @callbacks.warn_apart do
        "ticketing: still waiting for #{Settings.shown([key])[1...-1]}, but no server has taken the " \
          "request for #{seconds.floor} s: #{cause.message}"
      end
    end
  end
end
