# frozen_string_literal: true

module Ticketing
  # The objects that all calls of one engine share.
  # @api private
  Context = Struct.new(
    :router, :pending, :queue_clock, :timers, :timing, :clocks, :outage_warning,
    :callbacks, # The Callbacks object, which runs the program's code.
    :events, # The Callbacks object if there is a listener, or nil so that reporting is skipped.
    keyword_init: true
  )
end
