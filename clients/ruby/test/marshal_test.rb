# frozen_string_literal: true

require "support"
require "ticketing/testing"

# Job queues and caches keep errors and domains across an upgrade. Marshal stores the names of their classes.
class MarshalTest < Minitest::Test
  def test_what_c947ddb_marshalled_still_loads = assert_loads("c947ddb")
  def test_what_9bc5544_marshalled_still_loads = assert_loads("9bc5544")

  def assert_loads(release)
    dumps = JSON.parse(File.read(File.expand_path("released/#{release}-marshalled.json", __dir__)))
    loaded = dumps.map { |entry| Marshal.load(entry["dump"].unpack1("m")) } # rubocop:disable Security/MarshalLoad
    assert_equal(dumps.map { |entry| entry.values_at("class", "text") },
                 loaded.map { |value| [value.class.name, value.to_s] })
    assert_equal [6, 1], loaded.grep(Ticketing::RejectedError).map(&:code)
    assert_equal [nil, "\7" * 32].map { |fingerprint| Ticketing::Domain.new(fingerprint) }, loaded.last(2)
  end
end
