# frozen_string_literal: true

module Ticketing
  # Delays the program's exit until the brokers' warnings are printed. Background threads print them, so that
  # a full pipe blocks neither a caller nor a renewal, but Ruby kills those threads when the program ends.
  #
  # There is no mutex, because signal handlers and finalizers cause warnings too.
  # @api private
  module PendingWarnings
    # Seconds between checks of whether the warnings have been printed.
    PAUSE_SECONDS = 0.005
    private_constant :PAUSE_SECONDS

    # The process id of each unfinished piece of work. A forked child ignores its parent's.
    @pending = {}.compare_by_identity
    @has_hook = false

    class << self
      # Wraps work that prints or queues a warning. The exit waits until the returned lambda has run.
      def track(&work)
        tracked = lambda do |*arguments|
          work.call(*arguments)
        ensure
          @pending.delete(tracked)
        end

        @pending[tracked] = Process.pid
        add_hook unless @has_hook
        tracked
      end

      private

      # The hook is added on demand, and again after it has run, because the program's own `at_exit` blocks
      # may cause warnings later.
      def add_hook
        @has_hook = true
        at_exit do
          deadline = Clocks.monotonic + Limits::EXIT_WARNING_SECONDS_MAX
          sleep(PAUSE_SECONDS) while @pending.value?(Process.pid) && Clocks.monotonic < deadline
          @has_hook = false
        end
      end
    end
  end
end
