# frozen_string_literal: true

module Ticketing
  # A queue of the I/O operations that connections need the backend to perform.
  # @api private
  class Outbox
    def initialize
      @actions = []
      @writable = {}.compare_by_identity
    end

    # The action is :look_up, :connect or :disconnect.
    def add(action, connection)
      @actions << [action, connection]
    end

    # Records that the connection has output to write.
    def write(connection)
      @writable[connection] = true
    end

    # Removes the actions in their order, and yields each with its connection. The block may add more.
    def take_actions
      yield(*@actions.shift) until @actions.empty?
    end

    # Removes the connections that have output, and yields each. The block may add more.
    def take_writable
      yield @writable.shift.first until @writable.empty?
    end
  end
end
