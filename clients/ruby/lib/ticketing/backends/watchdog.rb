# frozen_string_literal: true

module Ticketing
  # Wakes callers whose calls have passed their limit, because the backend's thread or its clock stands still.
  # Before Ruby 3.2 a queue has no timeout, and a signal handler cannot use a condition variable. So this
  # thread counts its own pauses. It sleeps while no caller waits.
  # @api private
  class Watchdog
    PAUSE_SECONDS = 0.25
    private_constant :PAUSE_SECONDS

    def initialize
      @calls = {}.compare_by_identity
      @bell = Thread::Queue.new
      @is_idle = false
      @thread = Thread.new { Thread.handle_interrupt(Object => :immediate) { run } }
      Fork.label(@thread, "ticketing watchdog")
    end

    # Blocks until the call has ended, for at most that many seconds. Returns its outcome.
    def wait(call, seconds)
      call.seconds_left = seconds
      @calls[call] = true
      @bell << true if @is_idle
      call.wait
    ensure
      @calls.delete(call)
    end

    def stop
      @thread.kill
    end

    def join(seconds)
      @thread.join(seconds)
    end

    private

    def run
      loop do
        @is_idle = true
        @bell.pop if @calls.empty?
        @is_idle = false
        @bell.clear
        sleep(PAUSE_SECONDS)
        calls = @calls.keys # A copy, because other threads change the hash.
        calls.each { |call| call.wake if (call.seconds_left -= PAUSE_SECONDS) <= 0 }
      end
    end
  end
end
