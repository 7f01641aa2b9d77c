# frozen_string_literal: true

require "support"
require "ticketing/testing"

# Job queues and caches keep errors and domains across an upgrade. Marshal stores the names of their classes.
class MarshalTest < Minitest::Test
  def test_what_the_releases_marshalled_still_loads
    files = Dir.glob("released/*-marshalled.json", base: __dir__)
    refute_empty files
    files.each { |file| assert_loads(file) }
  end

  def assert_loads(file)
    dumps = JSON.parse(File.read(File.expand_path(file, __dir__)))
    loaded = dumps.map { |entry| Marshal.load(entry["dump"].unpack1("m")) } # rubocop:disable Security/MarshalLoad
    assert_equal(dumps.map { |entry| entry.values_at("class", "text") },
                 loaded.map { |value| [value.class.name, value.to_s] })
    assert_equal [6, 1], loaded.grep(Ticketing::RejectedError).map(&:code)
    assert_equal [nil, "\7" * 32].map { |fingerprint| Ticketing::Domain.new(fingerprint) }, loaded.last(2)
  end
end
