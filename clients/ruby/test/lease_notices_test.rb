# frozen_string_literal: true

require "support"
require "ticketing/testing"
require "timeout"

# A slow callback doesn't hide the end of other leases, and quick callbacks need no extra threads.
class LeaseNoticesTest < Minitest::Test
  include Ticketing::TestHelper

  def setup
    @told = Thread::Queue.new
    @gate = Thread::Queue.new # Slow callbacks wait until it is closed.
    @timers = Ticketing::Timers.new
  end

  def teardown
    @gate.close
  end

  def told(count)
    Timeout.timeout(Server::TIMEOUT) { Array.new(count) { @told.pop } }
  end

  def slow_block
    @told << Thread.current
    @gate.pop
  end

  # Makes the blocks of that many locks due together. The test decides when their progress is checked.
  def notify(count, &block)
    @callbacks ||= Ticketing::Callbacks.new(nil, @timers)
    count.times { @callbacks.notify([block], 0.0) }
  end

  def check
    @timers.next&.then { |at| @timers.expire(at) }
  end

  def finish
    @gate.close
    @callbacks.close
    @callbacks.join(Server::TIMEOUT)
  end

  def test_a_block_that_waits_does_not_hold_up_those_of_other_locks
    tickets = Array.new(4) { |index| ticketing_broker.acquire("k#{index}", wait: 5, lease: 2) }
    tickets.each { |ticket| ticket.on_lease_end { slow_block } }
    assert_equal 4, told(4).uniq.size
  end

  def test_a_listener_that_waits_does_not_hold_up_a_block_and_close_waits_for_that_block
    gate = @gate
    listener = Ticketing::Listener.new
    listener.define_singleton_method(:acquired) { |*| gate.pop }
    broker = ticketing_server.broker(listener: listener)
    ticket = broker.acquire("k", wait: 5, lease: 2)
    ticket.on_lease_end do
      slow_block
      sleep(0.1)
    end
    spare, = told(1)

    gate.close
    broker.close
    refute_predicate spare, :alive?
  end

  def test_close_waits_for_quick_blocks
    ticket = ticketing_broker.acquire("k", wait: 5, lease: 2)
    5.times { ticket.on_lease_end { @told << sleep(0.02) } }
    told(1)

    ticketing_broker.close
    assert_equal 4, @told.size
  end

  def test_quick_blocks_run_one_at_a_time_however_long_the_queue_lasts
    notify(3000) { slow_block }
    threads = told(1)
    10.times do
      3.times { @gate << true }
      threads += told(3)
      check
    end

    @gate.close
    threads += told(3000 - threads.size)
    assert_equal 1, threads.uniq.size
    finish
  end

  def test_thousands_of_blocks_behind_a_slow_one_need_only_a_few_threads
    notify(1) { slow_block }
    told(1)
    notify(3000) { @told << Thread.current }
    2.times { check }

    assert_operator told(3000).uniq.size, :<=, 3
    finish
  end

  def test_a_queue_that_only_crawls_gets_another_thread
    notify(10) { slow_block }
    threads = told(1)
    2.times do
      @gate << true
      threads += told(1)
      check
    end

    assert_equal 2, (threads + told(1)).uniq.size
    finish
  end

  def test_queued_blocks_get_extra_threads_after_closing_too
    notify(2) { slow_block }
    @callbacks.close
    assert_equal 2, told(2).uniq.size
    finish
  end

  def test_a_block_is_called_after_a_brief_shortage_of_threads
    stubbing(Thread, :new, -> { raise ThreadError }) do
      notify(1) { @told << :ended }
      check
    end

    check
    assert_equal [:ended], told(1)
    finish
  end
end
