# frozen_string_literal: true

module Ticketing
  # Takes over a release or withdrawal that was not confirmed in time, because a server can save its locks.
  # No caller waits for it, not even a broker that closes, and it causes no event. No I/O.
  # @api private
  class BackgroundRetry < RetryLoop
    def initialize(release)
      super(release.keys, release.token)
      @withdraws = release.is_a?(Withdrawal)
      @began_at = release.began_at
      @silent = release.silent
    end

    # Goes on after a pause, or as soon as there is a connection.
    def resume(engine, now)
      @engine = engine
      @deadline = @began_at + engine.timing.background_window
      engine.router.any_usable? ? pause(now) : dispatch(now)
    end

    def answered(request, reply, now)
      request.session.withdrawal_answered(reply) if @withdraws
      super
    end

    private

    def pause(now)
      @engine.timers.set(self, [now + @engine.timing.background_pause, @deadline].min)
    end

    def time_out(now)
      close(now)
    end

    def finish(_outcome, now)
      @deadline = nil
      @request.discard if @request&.state == :queued
      @engine.finish_release(self, now)
    end
  end
end
