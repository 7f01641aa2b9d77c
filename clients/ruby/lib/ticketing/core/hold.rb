# frozen_string_literal: true

module Ticketing
  # A grant that lasts until its bound, as long as the server confirms renewals of its lease in time. No I/O.
  # @api private
  class Hold < Grant
    # When the next renewal is due.
    attr_accessor :timer

    # Takes a grant that has just come. No caller sees its lease before the first renewal is confirmed.
    def initialize(context, keys, token, terms, now)
      @began = Lease::Start.new(now, context.clocks.wall - now) # Of the latest renewal.
      super(context, keys, token, Lease.new(@began, terms.lease, context.clocks), now)
      @bound = Lease.new(@began, terms.hold_max, context.clocks)
      @lease_seconds = terms.lease
      @timer = @renewal = @ended_at = nil
    end

    # When the hold ends. Once any thread has seen that pass, it moves no more. A signal handler cannot take
    # a mutex, so the end is latched instead.
    def valid_before
      now = @context.clocks.monotonic
      ends_at = [super, @bound.valid_before].min
      @ended_at ||= ends_at if ends_at <= now
      @ended_at || ends_at
    end

    # Sends the first renewal, which shows whether the server allows long holds. The call gets its outcome.
    def confirm(call, now)
      @context.pending.add_hold(self)
      @renewal = Renewal.new(@context, self, call)
      @renewal.begin(now + @context.timing.release_window, now)
    end

    def plan_renewal
      @context.timers.set(self, @began.sent_at + @lease_seconds.fdiv(Limits::RENEWALS_PER_LEASE))
    end

    # Begins the planned renewal, unless the lease reaches the bound already.
    def expired(now)
      return stop if @lease.valid_before >= @bound.valid_before

      @began = Lease::Start.new(now, @context.clocks.wall - now)
      @renewal = LaterRenewal.new(@context, self, self)
      @renewal.begin(valid_before, now)
    end

    # Handles the end of a later renewal.
    def renewed(outcome, now)
      if valid_before > now && outcome == true
        @lease = Lease.new(@began, @lease_seconds, @context.clocks)
        return plan_renewal
      end

      @ended_at ||= now if outcome == false
      stop
      watch_lease(now)
    end

    def release(now, call = nil)
      stop
      super
    end

    # Renews the lease no more.
    def stop
      @renewal&.stop
      @renewal = nil
      @context.timers.cancel(self)
      @context.pending.remove_hold(self)
    end
  end
end
