# frozen_string_literal: true

module Ticketing
  # The times in queue position hints, in microseconds. A server orders a broker's acquires by them.
  # @api private
  class QueueClock
    def initialize
      @last = 0
    end

    # Returns the enqueue time of an acquire that is first sent. No two are equal.
    def enqueue_time(now)
      @last = [(now * 1e6).to_i, @last + 1].max
    end

    # Returns the present time for a hint. No enqueue time is later.
    def hint_time(now)
      [(now * 1e6).to_i, @last].max
    end
  end
end
