# frozen_string_literal: true

module Ticketing
  # A call of the program. Its thread waits for the outcome, which may be an Error.
  # @api private
  class Call
    # nil until the call has ended.
    attr_reader :outcome
    # For the Watchdog.
    attr_accessor :seconds_left

    def initialize
      @done = Thread::Queue.new
      @outcome = @seconds_left = nil
    end

    # Ends the call. Its thread continues.
    def end_with(outcome)
      @outcome = outcome
      @done.close
    end

    # Lets its thread continue, although the call has not ended.
    def wake
      @done.close
    end

    # Blocks until the call has ended, or is overdue. The thread may be interrupted.
    def wait
      @done.pop
      @outcome.nil? ? overdue : @outcome
    end

    private

    # The outcome if the backend has not answered in time.
    def overdue
      NotConnectedError.new("no server could be reached: the broker's thread has not answered in time; " \
                            "check that threads can run, and that the clock advances")
    end
  end
end
