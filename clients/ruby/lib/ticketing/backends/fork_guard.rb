# frozen_string_literal: true

module Ticketing
  # Keeps forks and look-ups of names apart. getaddrinfo runs outside the interpreter's lock and has locks of
  # its own. If a fork copied such a lock while it is held, every look-up in the child would hang.
  #
  # A signal handler may fork, and cannot take a mutex. So each side first announces itself, and then looks
  # for the other.
  # @api private
  module ForkGuard
    PAUSE_SECONDS = 0.001
    private_constant :PAUSE_SECONDS

    # The values are process ids, because a child inherits entries that no thread of its own will remove.
    @forks = {}.compare_by_identity
    # The values are the process id, and the time until which forks wait.
    @look_ups = {}.compare_by_identity

    class << self
      # Runs a look-up as soon as no fork is under way.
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

      # Runs a fork as soon as each look-up has ended or has had its time.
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
