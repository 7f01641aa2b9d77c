# frozen_string_literal: true

require "objspace"
require "support"
require "ticketing/testing"

class AllocationTest < Minitest::Test
  include Ticketing::TestHelper

  CALL_COUNT = 50

  def test_a_call_allocates_no_read_buffer
    ticketing_broker.ready(Server::TIMEOUT)
    GC.disable
    before = ObjectSpace.memsize_of_all(String)
    CALL_COUNT.times { ticketing_broker.acquire("k", wait: 5, lease: 30).release }
    size_bytes = (ObjectSpace.memsize_of_all(String) - before) / CALL_COUNT
    assert_operator size_bytes, :<, Ticketing::Limits::READ_SIZE_BYTES
  ensure
    GC.enable
  end
end
