# frozen_string_literal: true

# The example of the handbook's page on testing.

require "minitest/autorun"
require "ticketing/testing"

class SeatTest < Minitest::Test
  include Ticketing::TestHelper

  def test_a_seat_has_one_buyer
    rival = ticketing_server.broker
    ticketing_broker.acquire("seat-12", wait: 0, lease: 30) do
      assert_raises(Ticketing::TimeoutError) { rival.acquire("seat-12", wait: 0, lease: 30) }
    end
  end
end
