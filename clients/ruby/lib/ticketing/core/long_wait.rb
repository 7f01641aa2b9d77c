# frozen_string_literal: true

module Ticketing
  # Keeps an acquire with wait_max waiting through outages, and warns about them. If the server refuses the
  # client token, the call is ended with `give_up(error, now)` instead of retrying for days.
  # @api private
  class LongWait
    attr_accessor :timer
    # The deadline for a reply or a confirmed withdrawal: the end of the wait plus a grace period.
    attr_reader :answer_due_at

    def initialize(context, call, key, deadline)
      @context = context
      @call = call
      @key = key
      @deadline = deadline
      @queued_until = call.began_at # When a server last had the request queued. Outages count from here.
      @was_busy = false
      @answer_due_at = deadline + context.timing.answer_grace
      @timer = nil
      @withdrawal = nil
    end

    # Starts periodic checks for a refused client token or an outage, while the call can't send its request.
    def watch(now)
      @context.timers.set(self, [now + @context.timing.token_check, @answer_due_at].min) unless @timer
    end

    # Records a reply after which the call keeps waiting.
    def answered(request, reply, now)
      @was_busy = reply.op == Wire::BUSY
      @queued_until = now if reply.op == Wire::TIMED_OUT
      request_ended(request, now)
    end

    # Withdraws a lost request, retrying for as long as the call is waiting.
    def withdraw(request, now)
      request_ended(request, now)
      @withdrawal = Withdrawal.new(@context, request, @call)
      @withdrawal.begin(Float::INFINITY, now)
      watch(now)
    end

    # Stops the periodic checks. An unfinished withdrawal gets a deadline, after which it is retried in the
    # background.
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

    # Servers don't confirm that they have queued a request, so a request counts as queued if it stayed
    # unanswered for at least `timing.taken`.
    def request_ended(request, now)
      @queued_until = now if now - request.sent_at >= @context.timing.taken
      check_outage(now)
    end

    def check_outage(now)
      @context.outage_warning.check(@key, now - @queued_until, now, was_busy: @was_busy) if now < @deadline
    end
  end
end
