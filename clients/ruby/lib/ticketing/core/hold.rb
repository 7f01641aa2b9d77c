# frozen_string_literal: true

module Ticketing
  # A long hold: a Grant whose lease is renewed until hold_max is reached. It ends earlier if the server
  # doesn't confirm a renewal in time.
  # @api private
  class Hold < Grant
    # When the next renewal is due.
    attr_accessor :timer

    # Called when the grant arrives. The program gets no ticket until the first renewal is confirmed.
    def initialize(context, keys, token, terms, now)
      @began = Lease::Start.new(now, context.clocks.wall - now) # When the latest renewal began.
      super(context, keys, token, Lease.new(@began, terms.lease, context.clocks), now)
      @bound = Lease.new(@began, terms.hold_max, context.clocks)
      @lease_seconds = terms.lease
      @timer = nil
      @renewal = nil
      @ended_at = nil
    end

    # When the current lease ends or hold_max is reached, whichever is first. Once a thread has seen this
    # deadline pass, @ended_at freezes it. There is no mutex, because a signal handler cannot lock one.
    def valid_before
      now = @context.clocks.monotonic
      ends_at = [super, @bound.valid_before].min
      @ended_at ||= ends_at if ends_at <= now
      @ended_at || ends_at
    end

    # Whether the hold ended before hold_max. Only meaningful once #valid_before has passed.
    def lost? = valid_before < @bound.valid_before

    # Sends the first renewal, which shows whether the server allows long holds. The outcome is passed to
    # `call.renewed`.
    def confirm(call, now)
      @renewal = Renewal.new(@context, self, call)
      @renewal.begin(now + @context.timing.release_window, now)
    end

    def plan_renewal
      @context.timers.set(self, @began.sent_at + @lease_seconds.fdiv(Limits::RENEWALS_PER_LEASE))
    end

    # Starts the scheduled renewal, unless the current lease already lasts until hold_max.
    def expired(now)
      return stop if @lease.valid_before >= @bound.valid_before

      @began = Lease::Start.new(now, @context.clocks.wall - now)
      @renewal = LaterRenewal.new(@context, self, self)
      @renewal.begin(valid_before, now)
    end

    # Handles the outcome of each renewal after the first.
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

    # Stops renewing the lease.
    def stop
      @renewal&.stop
      @renewal = nil
      @context.timers.cancel(self)
    end
  end
end
