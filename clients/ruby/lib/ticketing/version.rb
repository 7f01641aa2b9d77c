# frozen_string_literal: true

module Ticketing
  # Version of this library.
  VERSION = "0.2.0"
end
