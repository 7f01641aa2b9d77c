# frozen_string_literal: true

module Ticketing
  # Asks the server to renew a Hold's lease. The listener isn't told. Each renewal is a separate object, so
  # that a late reply to one renewal cannot confirm the next.
  # @api private
  class Renewal
    include RetryLoop::Owner

    # When the renewal finishes, it calls `owner.renewed(outcome, now)` with the RetryLoop's outcome.
    def initialize(context, hold, owner)
      @router = context.router
      @hold = hold
      @owner = owner
      keys = [Wire::RENEWAL_MARKER, hold.keys.first]
      @attempts = RetryLoop.new(context, self, keys, hold.token, background: false)
    end

    def begin(deadline, now) = @attempts.start(deadline, now)

    def stop = @attempts.stop

    def ended(outcome, now) = @owner.renewed(outcome, now)
  end

  # A renewal after the first one. It retries even after a refusal, because another node may accept it.
  # @api private
  class LaterRenewal < Renewal
    # Whether the hold is still valid. It can end before the retry deadline if the machine was suspended.
    def wanted?(now) = @hold.valid_before > now

    # Treats every refusal like NotActive: moves on to another connection, and retries.
    def outcome_of(request, reply, keys)
      outcome = super
      return outcome unless outcome.is_a?(RejectedError)

      @router.pass_over(request.connection)
      nil
    end
  end
end
