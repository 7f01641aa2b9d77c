# frozen_string_literal: true

module Ticketing
  # The I/O that connections ask of the backend.
  # @api private
  class Actions
    def initialize
      @steps = []
      @writable = {}.compare_by_identity
    end

    # The step is :look_up, :connect or :disconnect.
    def add(step, connection)
      @steps << [step, connection]
    end

    # Says that the connection has output.
    def write(connection)
      @writable[connection] = true
    end

    # Removes the steps in their order, and yields each with its connection. The block may add more.
    def take_steps
      yield(*@steps.shift) until @steps.empty?
    end

    # Removes the connections that have output, and yields each. The block may add more.
    def take_writable
      yield @writable.shift.first until @writable.empty?
    end
  end
end
