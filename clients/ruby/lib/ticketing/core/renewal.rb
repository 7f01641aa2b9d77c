# frozen_string_literal: true

module Ticketing
  # Asks the server to begin a lease again. It is sent like a release, and causes no event. No I/O.
  # @api private
  class Renewal < RetryLoop
    # The owner's `renewed` gets the outcome, which is that of a release.
    def initialize(engine, hold, owner)
      super([Wire::RENEWAL_MARKER, hold.keys.first], hold.token)
      @engine = engine
      @owner = owner
    end

    # Sends no more attempts, and ignores their answers.
    def stop
      @deadline = @owner = nil
      @request.discard if @request&.state == :queued
      @engine.finish_ready(self)
    end

    private

    def time_out(now)
      close(now)
    end

    def finish(outcome, now)
      owner = @owner
      stop
      owner.renewed(outcome, now)
    end
  end

  # A renewal while the work goes on. No refusal ends it, because another node may accept it. No I/O.
  # @api private
  class LaterRenewal < Renewal
    def initialize(engine, hold)
      super(engine, hold, hold)
    end

    # Until it has begun, its timer says when it is due.
    def expired(now)
      @deadline ? super : @owner.renewal_due(now)
    end

    # A suspension may have ended the hold.
    def dispatch(now)
      @owner.valid_before > now ? super : close(now)
    end

    # Takes every refusal for NotActive.
    def answered(request, reply, now)
      return super if reply.op != Wire::REFUSED || Replies.retryable?(reply)

      @engine.router.pass_over(request.connection)
      lost(request, true, now)
    end
  end
end
