# frozen_string_literal: true

module Ticketing
  # Releases the remaining locks of a program that ends without closing its broker, and closes the broker. The
  # program's other threads may use their locks until they have ended.
  # @api private
  class ReleaseAtExit
    # Seconds between two looks at the threads.
    PAUSE = 0.01
    private_constant :PAUSE

    attr_accessor :timer

    def initialize(backend, timers)
      @timers = timers
      @backend = backend
      @timer = nil
    end

    # Starts in the backend's thread.
    def call(_engine, now)
      expired(now)
    end

    def expired(now)
      return @timers.set(self, now + PAUSE) unless Thread.list.all?(ThreadBackend::Loop)

      ObjectSpace.each_object(Ticket).select { |ticket| ticket.backend.equal?(@backend) }.each(&:abandon)
      @backend.post(->(engine, later) { engine.close(later) }) # After the releases.
    end
  end
end
