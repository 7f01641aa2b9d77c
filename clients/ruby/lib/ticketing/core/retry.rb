# frozen_string_literal: true

module Ticketing
  # Sends a release until it has a definite answer or the time is over. No I/O. A subclass defines
  # `finish`, which gets the outcome of a ReleaseCall.
  # @api private
  class RetryLoop
    # Sessions that have not answered an attempt in time: none.
    NONE = [].freeze

    attr_accessor :timer
    attr_reader :keys, :token, :began_at
    # Sessions with an unanswered attempt, in the order of the attempts.
    attr_reader :silent

    def initialize(keys, token)
      @keys = keys
      @token = token
      @timer = @request = @began_at = @background_retry = nil
      @deadline = nil # nil unless the release is under way.
    end

    # Starts the release. It may end at once.
    def begin(engine, deadline, now)
      @background_retry&.close(now)
      @background_retry = nil
      @engine = engine
      @began_at = now
      @deadline = deadline
      @pause = nil
      @silent = NONE
      dispatch(now)
    end

    # Sends the request, if possible on a connection that has answered all attempts. Waits if no connection is
    # usable.
    def dispatch(now)
      connection = @silent.empty? ? @engine.router.choose : @engine.router.choose_besides(@silent)
      if connection
        @request = Request.new(self, connection)
        connection.submit(@request)
        @engine.timers.set(self, [now + @engine.timing.release_attempt, @deadline].min)
      else
        @engine.waiting[self] = true
        @engine.timers.set(self, @deadline)
      end
    end

    def frame(request, session, now)
      session.release(request, @token, @keys, now)
    end

    # Ends the release with a definite answer to any attempt. Otherwise tries again.
    def answered(request, reply, now)
      return @background_retry&.answered(request, reply, now) unless @deadline

      case reply.op
      when Wire::RELEASE, Wire::RELEASE_SET then finish(true, now)
      when Wire::NOT_HELD then finish(false, now)
      else
        if reply.op == Wire::REFUSED && !Replies.retryable?(reply)
          finish(RejectedError.of(reply.value, @keys), now)
        else
          again(request, now)
        end
      end
    end

    # Tries again. That is safe: the token can release only this grant.
    def lost(request, _sent, now)
      again(request, now) if @deadline
    end

    # Handles the end of a pause, of an attempt, or of the time.
    def expired(now)
      give_up_attempt(now)
      now >= @deadline ? time_out(now) : dispatch(now)
    end

    # Ends the release because the broker has closed.
    def close(now)
      finish(ReleaseUnconfirmedError.new, now)
    end

    private

    def time_out(now)
      finish(ReleaseUnconfirmedError.new, now)
      @background_retry = @engine.retry_in_background(self, now)
    end

    # Gives up waiting for the current attempt, if there is one. The next one replaces it.
    def give_up_attempt(now)
      request = @request or return
      @request = nil
      session = request.connection.session
      @silent = (@silent & @engine.connections.map(&:session)) - [session] + [session]
      request.discard if request.state == :queued
      request.connection.close_if_stuck(now)
    end

    def again(request, now)
      return unless request.equal?(@request)

      @request = nil
      pause(now)
    end

    def pause(now)
      @pause ||= Pause.new(@engine.timing)
      @engine.timers.set(self, [now + @pause.next, @deadline].min)
    end
  end
end
