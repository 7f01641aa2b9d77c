# frozen_string_literal: true

require "support"
require "ticketing/testing"

# A copy of a ticket stands for the same lock.
class CopyTest < Minitest::Test
  include Ticketing::TestHelper

  # The block gets its own thread, so that no stale stack slot keeps its garbage alive.
  def collect_after(&work)
    Thread.new(&work).value.tap { GC.start }
  end

  def test_collected_copies_leave_the_lock_held
    %i[dup clone].each do |copy|
      ticketing_broker.acquire("k", wait: 5, lease: 250) do |ticket|
        collect_after { 20.times { ticket.public_send(copy) } }
        assert_raises(Ticketing::TimeoutError) { ticketing_broker.acquire("k", wait: 0, lease: 1) }
      end
    end
  end

  def test_a_copy_keeps_the_lock_without_the_original
    copies = collect_after { Array.new(5) { ticketing_broker.acquire("k#{_1}", wait: 5, lease: 250).dup } }
    copies.each do |copy|
      assert_raises(Ticketing::TimeoutError) { ticketing_broker.acquire(copy.key, wait: 0, lease: 1) }
      assert copy.release
    end
  end

  def test_a_block_may_release_in_time_through_a_copy
    result = ticketing_broker.acquire("k", wait: 5, lease: 3) do |ticket|
      ticket.dup.release
      sleep(0.05) while ticket.remaining.positive?
      :done
    end
    assert_equal :done, result
  end
end
