# frozen_string_literal: true

module Ticketing
  # The validated durations of an acquire, in seconds. All but budget are whole numbers. long_wait is true if
  # wait came from a positive wait_max. Such a wait may need several successive requests.
  # @api private
  Terms = Struct.new(:wait, :lease, :budget, :hold_max, :long_wait)

  # Validates the times that calls take as arguments. These are class methods of Settings.
  # @api private
  module TimeChecks
    # @return [Terms] the validated durations, with the wait rounded up to whole seconds
    def check_terms(wait, lease, budget, hold_max = nil, wait_max = nil)
      wait = 0 if wait.nil? && wait_max
      raise InvalidInputError, "an acquire needs wait or wait_max; pass one of them, in seconds" unless wait

      check_wait(wait)
      wait = check_wait_max(wait_max) unless wait_max.nil?
      check_lease(lease)
      check_budget(budget, lease)

      Terms.new(wait.ceil, lease.to_i, budget.to_f, hold_max.nil? ? nil : check_hold_max(hold_max, lease),
                wait_max&.positive?)
    end

    # @return [Float] the timeout of Broker#ready in seconds, which may be infinite
    def check_timeout(seconds)
      return seconds.to_f if real?(seconds) && !seconds.to_f.nan?

      raise InvalidInputError, "timeout #{seconds.inspect}: expected a number of seconds"
    end

    private

    def real?(value)
      value.is_a?(Numeric) && value.real?
    end

    def check_number(name, value)
      return if real?(value)

      raise InvalidInputError, "#{name} must be a number of seconds, not #{value.nil? ? "nil" : value.class}"
    end

    def check_wait(wait)
      check_number("wait", wait)
      return if wait >= 0 && wait <= Limits::WAIT_SECONDS_MAX

      # An ActiveSupport::Duration claims to be a Numeric, but it has a unit.
      if wait >= Limits::MISTAKEN_WAIT_SECONDS_MIN && wait.class <= Numeric
        raise InvalidInputError, "wait #{wait}: must be 0 to #{Limits::WAIT_SECONDS_MAX} seconds, " \
                                 "not milliseconds; for a longer wait, use wait_max"
      end

      raise InvalidInputError, "wait #{wait} s: it must be 0 to #{Limits::WAIT_SECONDS_MAX} s; " \
                               "use wait_max to wait longer"
    end

    def check_wait_max(seconds)
      check_number("wait_max", seconds)
      return seconds if seconds >= 0 && seconds <= Limits::LONG_WAIT_SECONDS_MAX

      raise InvalidInputError,
            "wait_max #{seconds.inspect}: it must be 0 to #{Limits::LONG_WAIT_SECONDS_MAX} s (7 days)"
    end

    def check_budget(budget, lease)
      check_number("budget", budget)
      return if budget >= 0 && budget < lease # False for NaN.

      raise InvalidInputError,
            "work budget #{budget} s: it must be at least 0 and less than the lease of #{lease} s"
    end

    def check_hold_max(seconds, lease)
      check_number("hold_max", seconds)
      return seconds.to_i if (lease..Limits::HOLD_SECONDS_MAX).cover?(seconds) && (seconds % 1).zero?

      raise InvalidInputError, "hold_max #{seconds.inspect}: it must be a whole number of seconds, from " \
                               "the lease of #{lease} s to #{Limits::HOLD_SECONDS_MAX} s (30 days)"
    end

    def check_lease(lease)
      check_number("lease", lease)
      # Comparisons with NaN are false, so NaN is refused.
      return if lease >= Limits::LEASE_SECONDS_MIN && lease <= Limits::LEASE_SECONDS_MAX &&
                (lease % 1).zero?

      remedy = "; for longer work, ask for a long hold with hold_max" if lease > Limits::LEASE_SECONDS_MAX
      raise InvalidInputError, "lease #{lease} s: it must be #{Limits::LEASE_SECONDS_MIN} to " \
                               "#{Limits::LEASE_SECONDS_MAX} whole seconds#{remedy}"
    end
  end
end
