# frozen_string_literal: true

module Ticketing
  # A granted lock and its release. No I/O.
  # @api private
  class Grant < RetryLoop
    # The server has granted the lock after the Request `since` was sent.
    def initialize(keys, token, since, lease, granted_at, clocks) # rubocop:disable Metrics/ParameterLists
      super(keys, token)
      @valid_before = @ends_at = since.sent_at + lease
      @lead = since.lead
      @clocks = clocks
      @granted_at = granted_at
      @at_end = nil # What to call when the lease ends.
      @calls = [] # They wait for the release.
      @outcome = nil
    end

    # When the lease ends, on the monotonic clock. A suspension makes it earlier, and nothing later.
    def valid_before
      # In this order, a delay between the two readings does not look like a suspension.
      suspended = @clocks.wall - @clocks.monotonic - @lead
      @valid_before = [@ends_at - suspended, @valid_before].min if suspended > Limits::SUSPENSION_SECONDS_MIN
      @valid_before
    end

    # Releases the lock of a ticket that was garbage-collected, and warns if the program may still rely on it.
    def collected(engine, now)
      is_forgotten = @began_at.nil? && !engine.closed? && valid_before > now
      release(engine, now)
      return unless is_forgotten

      message = "ticketing: the ticket for #{Settings.shown(@keys)} was garbage-collected without being " \
                "released, so its lock is released now; keep the ticket while the work goes on, and use " \
                "a block or call release"
      engine.callbacks.run(-> { warn(message) })
    end

    # Starts the release, joins the one that is under way, or takes the result of the last one. After an
    # error it starts again.
    def release(engine, now, call = nil)
      return call&.end_with(@outcome) unless @outcome.nil?

      @calls << call if call
      engine.release(self, now) unless @deadline
    end

    # Calls the block when the lease ends, unless the lock is released before.
    def on_lease_end(engine, block, now)
      @at_end = [*@at_end, block]
      watch_lease(engine, now) unless @deadline
    end

    # Handles the end of the lease. During a release, the timer is the release's.
    def expired(now)
      return super if @deadline
      return watch_lease(@engine, now) if now < valid_before

      tell_of_end
    end

    # Waits for the end of the lease in a thread, because the work may go on after the broker has closed.
    def outlive_engine
      @engine.timers.cancel(self)
      return if @began_at

      # The thread inherits the backend's mask, which is not meant for the program's code.
      Thread.new { Thread.handle_interrupt(Object => :immediate) { await_end } }.name = "ticketing lease end"
    rescue ThreadError
      tell_of_end if Thread.main.alive? # Otherwise the program ends.
    end

    # Ends the release before it has started.
    def refuse(error)
      @at_end = nil
      tell(error)
    end

    private

    def finish(outcome, now)
      @deadline = nil
      @outcome = outcome unless outcome.is_a?(Error)
      # The callers come first, because the end of the last release may close the broker.
      tell(outcome)
      report(outcome, now)
      @engine.finish_release(self, now)
      watch_lease(@engine, now)
    end

    # It looks again soon, because a suspension of the machine can bring the end forward.
    def watch_lease(engine, now)
      @engine = engine
      return unless @at_end && @outcome.nil?
      return outlive_engine if engine.closed?

      engine.timers.set(self, [valid_before, now + engine.timing.lease_watch].min)
    end

    def await_end
      while @at_end && (left = valid_before - @clocks.monotonic).positive?
        sleep([left, @engine.timing.lease_watch].min)
      end
      tell_of_end
    end

    def tell_of_end
      blocks = @at_end
      @at_end = nil
      blocks&.each { |block| @engine.callbacks.run(block) }
    end

    def report(outcome, now)
      events = @engine.events or return
      outcome = outcome ? :released : :not_held unless outcome.is_a?(Error)
      events.report(:released, Settings.texts(@keys), outcome, now - @granted_at)
    end

    # Every thread raises an error of its own, with its own backtrace.
    def tell(outcome)
      @calls.each { |call| call.end_with(outcome.dup) }
      @calls.clear
    end
  end
end
