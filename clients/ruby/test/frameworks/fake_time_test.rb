# frozen_string_literal: true

require "open3"
require "support"
require "ticketing/testing"

# Waits and leases run in real time while a program's test fakes the clocks.
class FakeTimeTest < Minitest::Test
  include Ticketing::TestHelper

  # It needs a method `faking`, which stops the time during its block.
  PROGRAM = <<~RUBY.freeze
    require "timeout"
    Timeout.timeout(#{Server::TIMEOUT}) do
      Ticketing.from_url(ARGV.first) do |broker|
        ticket = broker.acquire("k", wait: 5, lease: 3, hold_max: 4)
        first_end = ticket.valid_before
        ended = Thread::Queue.new
        ticket.on_lease_end { ended << true }
        faking do
          puts "held" if ticket.remaining.between?(0, 3)
          puts "valid" if (ticket.valid_before - Process.clock_gettime(Process::CLOCK_MONOTONIC)).between?(0, 3)
          ended.pop
        end
        puts "renewed" if ticket.valid_before > first_end
      end
    end
  RUBY
  TIMECOP = "Timecop.mock_process_clock = %s; def faking(&work) = Timecop.freeze(86_400, &work)"
  ACTIVE_SUPPORT = <<~RUBY
    require "active_support/all"
    require "active_support/testing/time_helpers"
    include ActiveSupport::Testing::TimeHelpers
    def faking(&work) = freeze_time(&work)
  RUBY

  def assert_real_time(libraries, tool)
    options = ["-I", File.expand_path("../../lib", __dir__), *libraries.map { |name| "-r#{name}" }]
    url = ticketing_server(long_holds: true).url
    output, = Open3.capture2e(RbConfig.ruby, *options, "-e", tool, "-e", PROGRAM, url)
    assert_equal "held\nvalid\nrenewed\n", output
  end

  def test_timecop
    assert_real_time(%w[ticketing timecop], format(TIMECOP, false))
  end

  def test_timecop_with_the_process_clock_loaded_before_the_client
    assert_real_time(%w[timecop ticketing], format(TIMECOP, true))
  end

  def test_timecop_with_the_process_clock_loaded_after_the_client
    assert_real_time(%w[ticketing timecop], format(TIMECOP, true))
  end

  def test_active_support
    assert_real_time(%w[ticketing], ACTIVE_SUPPORT)
  end
end
