# frozen_string_literal: true

module Ticketing
  # Receives a broker's events, for example to record metrics. Subclass it, override the methods that you
  # need, and pass an instance to the broker as `listener:`. The methods are called one at a time in a
  # background thread, so keep them short.
  class Listener
    # Called when a connection to `address` ("host:port") is ready for requests.
    def connected(address); end

    # Called when a connection ends or an attempt to connect fails. `reason` is a message for your log.
    def disconnected(address, reason); end

    # Called when an acquire succeeds. `seconds` is how long the acquire took.
    def acquired(keys, seconds); end

    # Called when an acquire fails or is interrupted. `seconds` is how long the acquire took.
    def acquire_failed(keys, error, seconds); end

    # Called when a release succeeds or fails, even if no caller is waiting for it. `outcome` is :released,
    # :not_held or an {Error}, and `seconds` is the time since the lock was granted.
    def released(keys, outcome, seconds); end
  end
end
