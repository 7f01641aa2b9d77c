# frozen_string_literal: true

module Ticketing
  # A grant that lasts until its bound, as long as the server confirms renewals of its lease in time. No I/O.
  # @api private
  class Hold < Grant
    # The beginning of a renewal on both clocks, as a Request has it.
    Moment = Struct.new(:sent_at, :lead)

    # Takes a grant that has just come.
    def initialize(engine, keys, token, terms, now)
      @began = Moment.new(now, engine.clocks.wall - now)
      super(keys, token, @began, terms.hold_max, now, engine.clocks)
      @engine = engine
      @lease = terms.lease
      @term = new_term # The lease that the last confirmed renewal began. No caller sees it before the first.
      @renewal = @ended_at = nil
    end

    alias bound valid_before

    # When the hold ends. Once any thread has seen that pass, it moves no more. A signal handler cannot take
    # a mutex, so the end is latched instead.
    def valid_before
      now = @clocks.monotonic
      ends_at = [@term.valid_before, bound].min
      @ended_at ||= ends_at if ends_at <= now
      @ended_at || ends_at
    end

    # Sends the first renewal, which shows whether the server allows long holds. The call gets its outcome.
    def confirm(call, now)
      @engine.holds[self] = true
      @renewal = Renewal.new(@engine, self, call)
      @renewal.begin(@engine, now + @engine.timing.release_window, now)
    end

    # Plans the next renewal.
    def go_on
      @renewal = LaterRenewal.new(@engine, self)
      @engine.timers.set(@renewal, @began.sent_at + @lease.fdiv(Limits::RENEWALS_PER_LEASE))
    end

    # Begins the planned renewal, unless the lease reaches the bound already.
    def renewal_due(now)
      return stop if @term.valid_before >= bound

      @began = Moment.new(now, @clocks.wall - now)
      @renewal.begin(@engine, valid_before, now)
    end

    # Handles the end of a later renewal.
    def renewed(outcome, now)
      if valid_before > now && outcome == true
        @term = new_term
        return go_on
      end

      @ended_at ||= now if outcome == false
      stop
      watch_lease(@engine, now)
    end

    def release(engine, now, call = nil)
      stop
      super
    end

    # Renews the lease no more.
    def stop
      @renewal&.stop
      @renewal = nil
      @engine.holds.delete(self)
    end

    private

    def new_term
      Grant.new(@keys, @token, @began, @lease, @granted_at, @clocks)
    end
  end
end
