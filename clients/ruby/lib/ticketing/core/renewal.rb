# frozen_string_literal: true

module Ticketing
  # Asks the server to begin the lease of a Hold again. It causes no event. Each renewal is an object of its
  # own, so that a late answer to one cannot confirm the next. No I/O.
  # @api private
  class Renewal
    include RetryLoop::Owner

    # The owner's `renewed` gets the outcome of the RetryLoop, and the time.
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

  # A renewal while the work continues. No refusal ends it, because another node may accept it. No I/O.
  # @api private
  class LaterRenewal < Renewal
    # A suspension may have ended the hold.
    def wanted?(now) = @hold.valid_before > now

    # Takes every refusal for NotActive.
    def outcome_of(request, reply, keys)
      outcome = super
      return outcome unless outcome.is_a?(RejectedError)

      @router.pass_over(request.connection)
      nil
    end
  end
end
