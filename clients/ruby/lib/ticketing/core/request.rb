# frozen_string_literal: true

module Ticketing
  # One attempt of a call, on one connection. Its state is :queued, :sent (the server may have received it) or
  # :done. An acquire that is lost in the :sent state must be withdrawn before it is retried.
  # @api private
  class Request
    attr_reader :connection, :state, :sent_at
    # How far the wall clock was ahead of the monotonic clock when the request was sent, in seconds.
    attr_reader :lead
    # The Session on which the request was sent, and the request's id. Both are nil until it is sent.
    attr_reader :session, :id
    # The object that is told when the request is answered or lost.
    attr_writer :call
    # The wait of an acquire in seconds.
    attr_accessor :wait
    # The opcode, and the offset of the frame in its batch.
    attr_accessor :op, :offset

    def initialize(call, connection)
      @call = call
      @connection = connection
      @state = :queued
      @sent_at = 0.0 # Set just before the request is written to the socket.
      @wait = 0
      @op = 0
      @offset = 0
      @session = nil
      @id = nil
      @lead = nil
    end

    # Returns the frame and marks the request as sent. Returns nil if the call has no time left.
    def send_on(session, now)
      frame = @call.frame(self, session, now)
      if frame
        @state = :sent
        @sent_at = now
        @lead = session.lead
        @session = session
        @id = session.last_id
      else
        lost(now)
      end
      frame
    end

    def answered(reply, now)
      @state = :done
      @session.answered(self, reply)
      @call.answered(self, reply, now)
    end

    def lost(now)
      sent = @state == :sent
      @state = :done
      @call.lost(self, sent, now)
    end

    def acquire?
      Wire::ACQUIRES.include?(op)
    end

    # Marks the request as not sent: the socket has not accepted any of its bytes.
    def unsend
      @state = :queued if @state == :sent
    end

    # Gives up a queued request. It is never sent.
    def discard
      @state = :done
    end
  end

  # The pause between attempts of one call. It doubles each time.
  # @api private
  class Pause
    def initialize(timing)
      @length = timing.retry_min
      @max = timing.retry_max
    end

    def next
      length = @length
      @length = [length * 2, @max].min
      length
    end
  end

  # Predicates that classify the server's replies.
  # @api private
  module Replies
    module_function

    def grant?(reply)
      reply.op == Wire::ACQUIRE || reply.op == Wire::ACQUIRE_SET
    end

    # Whether the server refused with NoLeader or NotActive, meaning that it can't serve requests right now.
    def not_leader?(reply)
      reply.op == Wire::REFUSED && (reply.value == Wire::NO_LEADER || reply.value == Wire::NOT_ACTIVE)
    end

    # Whether the request had no effect and can be retried, possibly on another node.
    def retryable?(reply)
      reply.op == Wire::MOVED || not_leader?(reply)
    end
  end
end
