# frozen_string_literal: true

module Ticketing
  # Delays a fork while a DNS lookup is running, and vice versa. getaddrinfo runs outside the interpreter lock
  # and takes its own locks. If a fork copied one while it was held, lookups in the child would hang.
  #
  # A mutex won't do, because a signal handler may fork but cannot lock one. Instead, each fork or lookup
  # first registers itself, and then checks whether the other kind is registered.
  # @api private
  module ForkGuard
    PAUSE_SECONDS = 0.001
    private_constant :PAUSE_SECONDS

    # The forks in progress. Each value is a process id, so that a child can ignore entries that it inherited.
    @forks = {}.compare_by_identity
    # The lookups in progress, by thread: the process id, and the time at which forks stop waiting.
    @look_ups = {}.compare_by_identity

    class << self
      # Waits until no fork is in progress, and then runs the block, which does the lookup.
      # @return [Object] the block's value
      def look_up
        loop do
          @look_ups[Thread.current] = [Process.pid, Clocks.monotonic + Limits::FORK_WAIT_SECONDS_MAX]
          break unless @forks.value?(Process.pid)

          @look_ups.delete(Thread.current)
          sleep(PAUSE_SECONDS) while @forks.value?(Process.pid)
        end

        yield
      ensure
        @look_ups.delete(Thread.current)
      end

      # Waits until each lookup has finished or exceeded FORK_WAIT_SECONDS_MAX, and then runs the block, which
      # forks.
      # @return [Object] the block's value
      def forking
        entry = Object.new
        @forks[entry] = Process.pid
        sleep(PAUSE_SECONDS) while looking_up?
        yield
      ensure
        @forks.delete(entry)
      end

      private

      # @return [Boolean]
      def looking_up?
        @look_ups.values.any? { |process, deadline| process == Process.pid && Clocks.monotonic < deadline }
      end
    end
  end
end
