# frozen_string_literal: true

module Ticketing
  # The period in which the client may rely on a lock. To be safe, it is counted from a moment before the
  # server granted or renewed the lock.
  # @api private
  class Lease
    # The start of a lease: the monotonic time, and how far the wall clock was ahead of it. A Request has the
    # same two attributes, so it can be used as a Start.
    Start = Struct.new(:sent_at, :lead)

    def initialize(start, seconds, clocks)
      @ends_at = start.sent_at + seconds
      @valid_before = @ends_at
      @lead = start.lead
      @clocks = clocks
    end

    # When the lease ends, on the monotonic clock. The result moves earlier if the machine was suspended, and
    # never moves later.
    def valid_before
      # Read the wall clock first, so that a delay between the two readings doesn't look like a suspension.
      suspended = @clocks.wall - @clocks.monotonic - @lead
      @valid_before = [@ends_at - suspended, @valid_before].min if suspended > Limits::SUSPENSION_SECONDS_MIN
      @valid_before
    end
  end
end
