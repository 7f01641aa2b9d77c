# frozen_string_literal: true

module Ticketing
  # Releases the remaining locks and closes the broker when a program exits without closing it. It first waits
  # for the program's other threads to end, because they may still be using their locks.
  # @api private
  class ReleaseAtExit
    # Seconds between checks of whether the program's threads have ended.
    PAUSE = 0.01
    private_constant :PAUSE

    attr_accessor :timer

    def initialize(backend, timers)
      @timers = timers
      @backend = backend
      @timer = nil
    end

    # The entry point, which the backend's thread calls after this object is posted.
    def call(_engine, now)
      expired(now)
    end

    def expired(now)
      return @timers.set(self, now + PAUSE) unless Thread.list.all?(ThreadBackend::Loop)

      # Posted, so that it follows what those threads have posted.
      @backend.post(->(engine, later) { engine.release_and_close(later) })
    end
  end
end
