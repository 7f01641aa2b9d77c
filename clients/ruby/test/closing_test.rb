# frozen_string_literal: true

require "support"
require "ticketing/testing"
require "timeout"

# Work that outlives its broker learns of the end of its lease.
class ClosingTest < Minitest::Test
  include Ticketing::TestHelper

  def setup
    ticketing_server(long_holds: true)
    @told = Thread::Queue.new
  end

  def told
    Timeout.timeout(Server::TIMEOUT) { @told.pop }
  end

  def test_a_long_hold_and_a_plain_lease_report_their_ends
    tickets = [nil, 600].map do |hold_max|
      ticketing_broker.acquire("key-#{hold_max}", wait: 5, lease: 2, hold_max: hold_max)
    end
    tickets.each { |ticket| ticket.on_lease_end { @told << ticket.remaining } }
    ticketing_broker.close
    2.times { assert_operator told, :<=, 0 }
    tickets.last.on_lease_end { @told << :afterwards }
    assert_equal :afterwards, told
  end

  def test_work_that_has_ended_is_not_told
    ticket = ticketing_broker.acquire("goes-on", wait: 5, lease: 4)
    ticketing_broker.acquire("ends", wait: 5, lease: 3) do |ending|
      ending.on_lease_end { @told << :unwanted }
      ticketing_broker.close
    end
    ticket.on_lease_end { @told << :wanted }
    assert_equal :wanted, told
  end
end
