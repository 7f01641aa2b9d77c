# frozen_string_literal: true

module Ticketing
  # Asks for the release of a Grant, and may wait for it. The outcome is true if the server has released the
  # lock, false if the token held nothing, or an Error.
  # @api private
  class ReleaseCall < Call
    def initialize(grant)
      super()
      @grant = grant
    end

    # Starts the call in an engine.
    def call(engine, now)
      @grant.release(engine, now, self)
    end

    # Returns the seconds within which the engine ends the call.
    def limit(timing)
      timing.release_window
    end

    private

    def overdue
      ReleaseUnconfirmedError.new
    end
  end
end
