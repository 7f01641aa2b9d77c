# frozen_string_literal: true

module Ticketing
  # Recognises the interruptions that leave a block without an exception. To an `ensure` clause they look like
  # `return` or `break`, but raising there would revive a killed thread, or replace a Timeout::Error.
  # @api private
  module Interruption
    # The fiber-local variable that holds the arguments of Timeout's last `throw`.
    LAST_THROW = :ticketing_last_timeout
    private_constant :LAST_THROW

    # Before version 0.4 of the timeout gem (Ruby 3.3), Timeout::Error stops the work by calling `throw`, and
    # is only raised once that has been caught. This module records the call without changing it.
    module RecordedThrow
      private

      # @return [void]
      def throw(*arguments)
        Thread.current[LAST_THROW] = arguments
        super
      end
    end

    @is_watching = false

    class << self
      # Call this before a block begins. Requiring the timeout gem here would choose its version before
      # Bundler does, and a program that hasn't loaded it can't be inside Timeout.timeout.
      # @return [void]
      def watch
        return if @is_watching || !defined?(::Timeout::Error)

        ::Timeout::Error.include(RecordedThrow) if ::Timeout::Error.respond_to?(:catch)
        @is_watching = true
      end

      # Whether this thread is being killed, or is on its way out of a Timeout.timeout that has expired.
      # @return [Boolean]
      def in_progress?
        return true if Thread.current.status == "aborting"

        arguments = Thread.current[LAST_THROW]
        !arguments.nil? && Thread.handle_interrupt(Object => :never) { catchable?(arguments) }
      end

      private

      # Whether a `catch` is still waiting for this `throw`. Ruby only reveals that to a `throw`, so this
      # method repeats it, and cancels it again by returning.
      # @return [Boolean]
      def catchable?(arguments)
        is_catchable = true
        throw(*arguments)
      rescue UncaughtThrowError
        is_catchable = false
      ensure
        return is_catchable # rubocop:disable Lint/EnsureReturn
      end
    end
  end
end
