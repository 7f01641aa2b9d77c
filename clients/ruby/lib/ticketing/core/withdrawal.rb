# frozen_string_literal: true

module Ticketing
  # Withdraws an acquire whose connection was lost. The withdrawal is retried over other connections, like a
  # release.
  # @api private
  class Withdrawal
    include RetryLoop::Owner

    # `acquire` is the lost Request. `call` is the AcquireCall to tell the result, if one is still waiting.
    def initialize(context, acquire, call = nil)
      @pending = context.pending
      @timing = context.timing
      @call = call
      keys = [Wire.withdrawal_key(acquire.session.nonce)]
      @attempts = RetryLoop.new(context, self, keys, acquire.id, background: true)
    end

    # After a pause, the deadline may already have passed, and the key may have been granted meanwhile. The
    # call then fails immediately, and the withdrawal gets time of its own, which a closing broker waits for.
    def begin(deadline, now)
      return if @pending.closed?

      @pending.add_release(self)
      return @attempts.start(deadline, now) if now < deadline

      @attempts.start(now + @timing.release_window, now)
      @call&.withdrawn(false, now)
    end

    def running? = @attempts.running?

    def limit(deadline, now) = @attempts.limit(deadline, now)

    # Ends the withdrawal because the broker has closed.
    def close(now) = @attempts.close(now)

    def outcome_of(request, reply, keys)
      request.session.withdrawal_answered(reply)
      super
    end

    def ended(outcome, now)
      @pending.remove_release(self, now)
      @call&.withdrawn(outcome == true, now)
    end
  end

  # Withdraws an acquire over the connection that sent it. One attempt is enough: if the connection is lost,
  # the acquire is lost too and gets a Withdrawal. No I/O.
  # @api private
  class OwnWithdrawal
    def initialize(pending, acquire)
      @pending = pending
      @acquire = acquire
    end

    def begin
      @pending.add_release(self)
      @acquire.connection.submit(Request.new(self, @acquire.connection))
    end

    def frame(request, session, now)
      session.release(request, @acquire.id, [Wire.withdrawal_key(session.nonce)], now)
    end

    def answered(request, reply, now)
      request.session.withdrawal_answered(reply)
      close(now)
    end

    def lost(_request, _sent, now) = close(now)

    def close(now) = @pending.remove_release(self, now)
  end

  # A sent acquire whose caller no longer waits. It is withdrawn, and a late grant is released. No I/O.
  # @api private
  class AbandonedAcquire
    def initialize(context, keys)
      @context = context
      @keys = keys
    end

    # Starts withdrawing the request, and takes the AcquireCall's place as the receiver of its reply.
    def begin(request)
      request.call = self
      OwnWithdrawal.new(@context.pending, request).begin
    end

    def answered(request, reply, now)
      return unless Replies.grant?(reply)

      # No caller relies on the lock, so it does not matter how long it is valid.
      Grant.new(@context, @keys, reply.value, Lease.new(request, 0, @context.clocks), now).release(now)
    end

    def lost(request, sent, now)
      Withdrawal.new(@context, request).begin(now + @context.timing.release_window, now) if sent
    end
  end
end
