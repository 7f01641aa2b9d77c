# frozen_string_literal: true

module Ticketing
  # What an acquire with wait_max needs to outlast an outage, without trying a refused token for days. It ends
  # the call with `give_up(error, now)`. No I/O.
  # @api private
  class LongWait
    attr_accessor :timer
    # The end of the time for an answer or a confirmed withdrawal.
    attr_reader :answer_due_at

    def initialize(context, call, deadline)
      @context = context
      @call = call
      @answer_due_at = deadline + context.timing.answer_grace
      @timer = @withdrawal = nil
    end

    # Checks the token at intervals, because the call needs a connection.
    def watch(now)
      @context.timers.set(self, [now + @context.timing.token_check, @answer_due_at].min) unless @timer
    end

    # Withdraws a lost request for as long as the call waits.
    def withdraw(request, now)
      @withdrawal = Withdrawal.new(@context, request, @call)
      @withdrawal.begin(Float::INFINITY, now)
      watch(now)
    end

    # Ends the checks. A withdrawal that still runs soon moves to the background.
    def stop(now)
      @context.timers.cancel(self)
      @withdrawal&.limit([now + @context.timing.release_window, @answer_due_at].min, now)
      @withdrawal = nil
    end

    def expired(now)
      return watch(now) if now < @answer_due_at && !@context.router.locked_out?

      @call.give_up(@withdrawal&.running? ? IndeterminateError.new : @context.router.unreachable, now)
    end
  end
end
