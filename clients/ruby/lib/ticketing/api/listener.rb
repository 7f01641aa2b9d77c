# frozen_string_literal: true

module Ticketing
  # Gets the events of a broker. Subclass it, define the methods for the events that you want, and give an
  # instance to the broker. They are called in a thread of the broker, one after the other, so they must
  # return soon. Times are in seconds.
  class Listener
    # A connection is usable.
    def connected(address); end

    # A connection has ended, or an attempt to connect has failed.
    def disconnected(address, reason); end

    # A call returned a ticket. seconds is the time since the call began.
    def acquired(keys, seconds); end

    # A call failed or was interrupted. seconds is the time since the call began.
    def acquire_failed(keys, error, seconds); end

    # A release has ended, in the background too. The outcome is :released, :not_held or an Error. seconds is
    # the time since the lock was granted.
    def released(keys, outcome, seconds); end
  end
end
