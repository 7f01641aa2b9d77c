# frozen_string_literal: true

module Ticketing
  # Sends a release until it has a definite answer or the time is over. No I/O. A subclass defines
  # `finish`, which gets the outcome of a ReleaseCall.
  # @api private
  class Release
    # Sessions that have not answered an attempt in time: none.
    NONE = [].freeze

    attr_accessor :timer
    attr_reader :keys, :token, :began_at
    # Sessions with an unanswered attempt, in the order of the attempts.
    attr_reader :silent

    def initialize(keys, token)
      @keys = keys
      @token = token
      @timer = @request = @began_at = @leftover = nil
      @deadline = nil # nil unless the release is under way.
    end

    # Starts the release. It may end at once.
    def begin(engine, deadline, now)
      @leftover&.close(now)
      @leftover = nil
      @engine = engine
      @began_at = now
      @deadline = deadline
      @pause = nil
      @silent = NONE
      dispatch(now)
    end

    # Sends the request, if possible on a link that has answered all attempts. Waits if no link is
    # usable.
    def dispatch(now)
      link = @silent.empty? ? @engine.router.choose : @engine.router.choose_besides(@silent)
      if link
        @request = Request.new(self, link)
        link.submit(@request)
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
      return @leftover&.answered(request, reply, now) unless @deadline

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
      @leftover = @engine.leave_over(self, now)
    end

    # Gives up waiting for the current attempt, if there is one. The next one replaces it.
    def give_up_attempt(now)
      request = @request or return
      @request = nil
      session = request.link.session
      @silent = (@silent & @engine.links.map(&:session)) - [session] + [session]
      request.discard if request.state == :queued
      request.link.close_if_stuck(now)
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
