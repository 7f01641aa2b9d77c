# frozen_string_literal: true

module Ticketing
  # Warns that a lock was lost under a block. All grants of a broker share one instance, which limits how
  # often the broker warns.
  # @api private
  class LossWarning
    def initialize(callbacks, timing)
      @callbacks = callbacks
      @timing = timing
      @quiet_until = -Float::INFINITY
    end

    def report(grant, now)
      return if now < @quiet_until

      @quiet_until = now + @timing.warning_pause
      @callbacks.warn_in_turn(
        "ticketing: the lock on #{Settings.shown(grant.keys)[1...-1]} (fencing token #{grant.token}) was " \
        "no longer held when it was released; another client may have acquired it while the work was running"
      )
    end
  end
end
