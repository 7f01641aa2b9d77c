# frozen_string_literal: true

module Ticketing
  # The parts that the calls of one engine work with.
  # @api private
  Context = Struct.new(
    :router, :pending, :queue_clock, :timers, :timing, :clocks, :outage_warning,
    :callbacks, # Calls the program's code.
    :events, # The same, but nil without a listener, so that events cost nothing.
    keyword_init: true
  )
end
