# frozen_string_literal: true

module Ticketing
  # A time for which a lock is certainly held. It counts from a moment at which the server had not yet granted
  # or renewed the lock.
  # @api private
  class Lease
    # Such a moment: the monotonic time, and how far the wall clock was ahead. A Request is one too.
    Start = Struct.new(:sent_at, :lead)

    def initialize(start, seconds, clocks)
      @valid_before = @ends_at = start.sent_at + seconds
      @lead = start.lead
      @clocks = clocks
    end

    # When the lease ends, on the monotonic clock. A suspension makes it earlier, and nothing later.
    def valid_before
      # In this order, a delay between the two readings does not look like a suspension.
      suspended = @clocks.wall - @clocks.monotonic - @lead
      @valid_before = [@ends_at - suspended, @valid_before].min if suspended > Limits::SUSPENSION_SECONDS_MIN
      @valid_before
    end
  end
end
