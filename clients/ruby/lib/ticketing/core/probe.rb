# frozen_string_literal: true

module Ticketing
  # While an acquire waits on a connection and no other answer tells that its lock is not granted yet, the
  # client asks the server. Its question is a withdrawal of itself, which changes nothing. If the server is
  # silent then, the connection is closed. No I/O.
  # @api private
  class Prober
    attr_accessor :timer

    def initialize(connection, timers, timing)
      @timers = timers
      @timing = timing
      @connection = connection
      @session = connection.session
      @timer = nil
      @asked_at = nil # When the unanswered question was asked.
      @is_refused = false
    end

    # Looks after requests that were just sent.
    def watch(now)
      @timers.set(self, now + @timing.probe) unless @timer
    end

    # Asks if the known moment for the oldest acquire is too long ago. It stops if no acquire is unanswered.
    def expired(now)
      return if @is_refused

      oldest = @session.oldest_acquire or return
      due = @session.granted_after(oldest).sent_at + @timing.probe
      return @timers.set(self, due) if due > now

      @timers.set(self, now + @timing.probe)
      ask(now)
    end

    def unanswered? = !@asked_at.nil?

    # Gives a suspected server something to answer, unless a question is unanswered.
    def challenge(now)
      submit(now) unless @asked_at
    end

    def frame(request, session, now)
      session.release(request, session.last_id + 1, [Wire.withdrawal_key(session.nonce)], now)
    end

    # A node that does not lead now may lead later, and then leases need probes.
    def answered(_request, reply, _now)
      @asked_at = nil
      return if reply.op == Wire::INDETERMINATE || Replies.retryable?(reply)

      @is_refused = !@session.withdrawal_answered(reply)
    end

    # It is not sent again.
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
