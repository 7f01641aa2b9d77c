# frozen_string_literal: true

require "open3"
require "support"
require "ticketing/testing"

# Active Support adds methods to every object, including brokers and tickets.
class ActiveSupportTest < Minitest::Test
  include Ticketing::TestHelper

  # Runs the code in another process, inside a block that has `broker` and `ticket`. Returns its output.
  def while_holding(code)
    program = <<~RUBY
      require "active_support"
      require "active_support/core_ext"
      require "ticketing"
      Ticketing.from_url(ARGV.first) do |broker|
        broker.acquire("k", wait: 20, lease: 250) { |ticket| #{code} }
      end
    RUBY
    library = File.expand_path("../../lib", __dir__)
    output, status = Open3.capture2e(RbConfig.ruby, "-I", library, "-e", program, ticketing_server.url)
    assert_predicate status, :success?, output
    output
  end

  def test_to_json_writes_only_a_description
    output = while_holding("puts [broker, ticket].to_json, [broker.inspect, ticket.inspect].to_json")
    written, described = output.lines
    assert_equal described, written
  end

  def test_a_duration_is_not_taken_for_milliseconds
    output = while_holding('broker.acquire("other", wait: 1.hour, lease: 30) rescue puts($!.message)')
    assert_equal "wait 3600 s: it must be 0 to 255 s; use wait_max to wait longer\n", output
  end

  def test_deep_dup_leaves_the_lock_held
    assert_equal "held\n", while_holding(<<~RUBY)
      20.times { { broker: broker, ticket: ticket }.deep_dup }
      GC.start
      begin
        broker.acquire("k", wait: 0, lease: 1) { puts "free" }
      rescue Ticketing::TimeoutError
        puts "held"
      end
    RUBY
  end
end
