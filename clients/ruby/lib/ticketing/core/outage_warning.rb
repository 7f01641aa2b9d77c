# frozen_string_literal: true

module Ticketing
  # Warns when an acquire with wait_max has been in no server's queue for a while, because an outage would
  # otherwise look like normal waiting. All calls of a broker share one instance, which limits how often the
  # broker warns.
  # @api private
  class OutageWarning
    def initialize(router, callbacks, timing)
      @router = router
      @callbacks = callbacks
      @timing = timing
      @quiet_until = -Float::INFINITY
    end

    # Warns if the outage, which has lasted `seconds`, is long enough and there was no recent warning.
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
