# frozen_string_literal: true

# Prints the marshalled errors and domains of the Ruby client in RUBYLIB, for releases.py.

require "json"
require "ticketing"
require "ticketing/testing"

classes = Ticketing.constants.grep(/Error\z/).sort.map { |name| Ticketing.const_get(name) }
values = (classes - [Ticketing::RejectedError]).map(&:new)
values += [Ticketing::RejectedError.new(6), Ticketing::RejectedError.of(1, ["k"])]
values += [Ticketing::Domain.new(nil), Ticketing::Domain.new("\7" * 32)]
entries = values.map { |value| { class: value.class.name, text: value.to_s, dump: [Marshal.dump(value)].pack("m0") } }
puts "[", entries.map(&:to_json).join(",\n"), "]"
