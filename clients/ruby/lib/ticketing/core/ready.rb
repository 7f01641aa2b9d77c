# frozen_string_literal: true

module Ticketing
  # The call behind Broker#ready, which waits until a connection is usable.
  # @api private
  class ReadyCall < Call
    attr_accessor :timer
    attr_reader :began_at

    # timeout is in seconds.
    def initialize(timeout)
      super()
      @timeout = timeout
      @timer = nil
      @context = nil
    end

    # Starts the call in an engine.
    def call(engine, now)
      engine.ready(self, now)
    end

    # Returns the longest time that the engine should take to finish this call, in seconds.
    def limit(_timing)
      [@timeout, 0].max
    end

    # Looks for a usable connection. The call may end at once.
    def begin(context, now)
      @context = context
      @began_at = now
      context.timers.set(self, now + @timeout)
      dispatch(now)
    end

    # Ends the call if a connection is usable. Otherwise it waits for one.
    def dispatch(_now)
      if @context.router.any_usable?
        finish(true)
      else
        @context.router.wait(self)
      end
    end

    def expired(_now)
      finish(@context.router.unreachable)
    end

    # Ends the call because its caller was interrupted.
    def abandon(_now)
      finish(CancelledError.new) if @context && !@outcome
    end

    # Ends the call because the broker closes.
    def close(_now)
      finish(ClosedError.new)
    end

    private

    def finish(outcome)
      @context.router.stop_waiting(self)
      @context.timers.cancel(self)
      end_with(outcome)
    end
  end
end
