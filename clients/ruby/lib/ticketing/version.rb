# frozen_string_literal: true

module Ticketing
  # Version of this library.
  VERSION = "0.1.12"
end
