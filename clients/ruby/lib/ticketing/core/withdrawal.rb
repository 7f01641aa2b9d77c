# frozen_string_literal: true

module Ticketing
  # Withdraws an acquire that was lost with its connection. It is sent over other connections, like a
  # release. No I/O.
  # @api private
  class Withdrawal < RetryLoop
    # Takes the acquire's Request. If an AcquireCall still waits, it gets the result.
    def initialize(acquire, call = nil)
      super([Wire.withdrawal_key(acquire.session.nonce)], acquire.id)
      @call = call
    end

    def answered(request, reply, now)
      request.session.withdrawal_answered(reply)
      super
    end

    private

    def finish(outcome, now)
      @deadline = nil
      @engine.finish_release(self, now)
      @call&.withdrawn(outcome == true, now)
    end
  end

  # Withdraws an acquire over its own connection. One attempt is enough: if the connection is lost,
  # the acquire is lost too and gets another withdrawal.
  # @api private
  class OwnWithdrawal < Withdrawal
    def initialize(acquire)
      super
      @connection = acquire.connection
    end

    def dispatch(_now)
      @connection.submit(Request.new(self, @connection))
    end

    private

    def again(_request, now)
      finish(ReleaseUnconfirmedError.new, now)
    end
  end

  # A sent acquire whose caller no longer waits. It is withdrawn, and a late grant is released. No I/O.
  # @api private
  class AbandonedAcquire
    def initialize(engine, keys)
      @engine = engine
      @keys = keys
    end

    # Takes over the request.
    def begin(request, now)
      request.call = self
      # An older server keeps the request in its queue, so it still counts as pending.
      @pending_count = request.session.confirms_withdrawals ? 0 : 1
      @engine.pending_count += @pending_count
      @engine.withdraw(OwnWithdrawal.new(request), now)
    end

    def answered(request, reply, now)
      @engine.pending_count -= @pending_count
      return unless Replies.grant?(reply)

      # No caller relies on the lock, so it does not matter how long it is valid.
      Grant.new(@keys, reply.value, request, 0, now, @engine.clocks).release(@engine, now)
    end

    def lost(request, sent, now)
      @engine.pending_count -= @pending_count
      @engine.withdraw(Withdrawal.new(request), now) if sent
    end
  end
end
