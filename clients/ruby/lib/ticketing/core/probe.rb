# frozen_string_literal: true

module Ticketing
  # Probes the server while an acquire is waiting and no other replies arrive. A confirmation shows that the
  # lock hadn't been granted when the probe was sent, so the lease can be counted from then. A missing reply
  # reveals a dead connection. A probe is a withdrawal of its own request id, which changes nothing.
  # @api private
  class Prober
    attr_accessor :timer

    def initialize(connection, timers, timing)
      @timers = timers
      @timing = timing
      @connection = connection
      @session = connection.session
      @timer = nil
      @asked_at = nil # When the unanswered probe was submitted, or nil if there is none.
      @is_refused = false
    end

    # Starts the probe timer, unless it is already running. Called after requests are sent.
    def watch(now)
      @timers.set(self, now + @timing.probe) unless @timer
    end

    # Sends a probe if the oldest acquire was last known to be waiting at least `timing.probe` ago, because
    # its lease would be counted from that time. The timer stops once no acquire is waiting.
    def expired(now)
      return if @is_refused

      oldest = @session.oldest_acquire or return
      due = @session.granted_after(oldest).sent_at + @timing.probe
      return @timers.set(self, due) if due > now

      @timers.set(self, now + @timing.probe)
      ask(now)
    end

    def unanswered? = !@asked_at.nil?

    # Sends a probe for a liveness check, unless an earlier probe is still unanswered.
    def challenge(now)
      submit(now) unless @asked_at
    end

    def frame(request, session, now)
      session.release(request, session.last_id + 1, [Wire.withdrawal_key(session.nonce)], now)
    end

    # Stops the periodic probes if the server refuses one. A reply that only says that the node isn't the
    # leader doesn't count, because the node may lead later.
    def answered(_request, reply, _now)
      @asked_at = nil
      return if reply.op == Wire::INDETERMINATE || Replies.retryable?(reply)

      @session.withdrawal_answered(reply)
      @is_refused = reply.op != Wire::RELEASE
    end

    # A lost probe isn't retried.
    def lost(_request, _sent, _now); end

    private

    def ask(now)
      if @asked_at.nil?
        submit(now)
      elsif now - @asked_at >= @timing.answer_grace
        @connection.close_if_silent(@asked_at, now)
      end
    end

    def submit(now)
      @asked_at = now
      @connection.submit(Request.new(self, @connection))
    end
  end
end
