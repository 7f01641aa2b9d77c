# frozen_string_literal: true

module Ticketing
  # Provides the timestamps for queue position hints, in microseconds. The server uses them to keep a broker's
  # retried acquires in order.
  # @api private
  class QueueClock
    def initialize
      @last = 0
    end

    # Returns the timestamp for an acquire's first request. Each result is larger than the previous one.
    def enqueue_time(now)
      @last = [(now * 1e6).to_i, @last + 1].max
    end

    # Returns the current time for a hint, which is at least as late as every enqueue time so far.
    def hint_time(now)
      [(now * 1e6).to_i, @last].max
    end
  end
end
