# frozen_string_literal: true

module Ticketing
  # Version of this library.
  VERSION = "0.3.0"
end
