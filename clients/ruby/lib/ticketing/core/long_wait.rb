# frozen_string_literal: true

module Ticketing
  # What an acquire with wait_max needs to outlast an outage, without trying a refused token for days. It ends
  # the call with `give_up(error, now)`. No I/O.
  # @api private
  class LongWait
    attr_accessor :timer
    # The end of the time for an answer or a confirmed withdrawal.
    attr_reader :answer_due_at

    def initialize(context, call, key, deadline)
      @context = context
      @call = call
      @key = key
      @deadline = deadline
      @taken_until = call.began_at # Or when the last request ended that a server had taken.
      @was_busy = false
      @answer_due_at = deadline + context.timing.answer_grace
      @timer = @withdrawal = nil
    end

    # Checks the token at intervals, because the call needs a connection.
    def watch(now)
      @context.timers.set(self, [now + @context.timing.token_check, @answer_due_at].min) unless @timer
    end

    # Notes an answer after which the call goes on.
    def answered(request, reply, now)
      @was_busy = reply.op == Wire::BUSY
      @taken_until = now if reply.op == Wire::TIMED_OUT
      request_ended(request, now)
    end

    # Withdraws a lost request for as long as the call waits.
    def withdraw(request, now)
      request_ended(request, now)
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
      if now < @answer_due_at && !@context.router.locked_out?
        check_outage(now)
        watch(now)
      else
        @call.give_up(@withdrawal&.running? ? IndeterminateError.new : @context.router.unreachable, now)
      end
    end

    private

    # A server does not confirm that it has queued a request, so it counts as taken unless it ends soon.
    def request_ended(request, now)
      @taken_until = now if now - request.sent_at >= @context.timing.taken
      check_outage(now)
    end

    def check_outage(now)
      @context.outage_warning.check(@key, now - @taken_until, now, was_busy: @was_busy) if now < @deadline
    end
  end
end
