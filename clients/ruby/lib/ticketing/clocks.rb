# frozen_string_literal: true

module Ticketing
  # Reads the monotonic and wall clocks, in seconds. Unlike the wall clock, the monotonic clock can stop while
  # the machine is suspended. Both ignore tools that fake time in tests, because leases run in real time.
  # @api private
  module Clocks
    # Tools such as Timecop replace Process.clock_gettime, but not the module's instance method.
    define_singleton_method(:read, Process.instance_method(:clock_gettime))

    module_function

    def monotonic
      read(Process::CLOCK_MONOTONIC)
    end

    def wall
      read(Process::CLOCK_REALTIME)
    end

    # Returns how far a faked monotonic clock is ahead of the real one, or 0 if the program sees the real one.
    def faked_lead
      before = monotonic
      seen = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      after = monotonic
      seen.between?(before, after) ? 0 : seen - after
    end
  end
end
