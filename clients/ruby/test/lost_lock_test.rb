# frozen_string_literal: true

require "minitest/mock"
require "scripted"
require "world"

# Tests the warning about a lock that was lost under a block.
class LostLockTest < Minitest::Test
  WARNING = 'ticketing: the lock on "k" (fencing token 7) was no longer held when it was released; ' \
            "another client may have acquired it while the work was running\n"

  def setup
    @script = Script.new
    @broker = Ticketing.open(@script.address, timing: Script::QUICK)
    2.times { @script.accept }
    @broker.ready(Server::TIMEOUT)
  end

  def teardown
    @broker.close
    @script.close
  end

  # Runs `work` under a lock, and returns its result or error, and the warnings. The block answers the
  # release; by default, the answer is NotHeld.
  def outcome(work, lease: 30)
    result = nil
    _, warnings = capture_io do
      call = Thread.new do
        @broker.acquire("k", wait: 5, lease: lease, &work)
      rescue StandardError => e
        e.class
      end
      @script.answer("A", 7)
      block_given? ? yield : @script.answer("N")

      result = call.value
      @broker.close
    end
    [result, warnings]
  end

  def overrun(ticket)
    sleep(0.05) while ticket.remaining.positive?
  end

  def test_a_lost_lock_causes_a_warning_but_no_error
    assert_equal [7, WARNING], outcome(:token.to_proc)
  end

  def test_a_block_that_raises_its_own_error_warns_too
    assert_equal [KeyError, WARNING], outcome(proc { raise KeyError })
  end

  def test_a_refused_attempt_cannot_have_released_the_lock
    result = outcome(:token.to_proc) do
      @script.answer("E", Ticketing::Wire::NO_LEADER)
      @script.answer("N")
    end
    assert_equal [7, WARNING], result
  end

  def test_no_warning_after_a_confirmed_release
    assert_equal [7, ""], outcome(:token.to_proc) { @script.answer("R") }
  end

  def test_no_warning_if_the_block_released_the_lock
    assert_equal [false, ""], outcome(:release.to_proc)
  end

  def test_no_warning_if_the_block_raises_lease_ended
    assert_equal [Ticketing::LeaseEndedError, ""], outcome(proc { raise Ticketing::LeaseEndedError })
  end

  def test_no_warning_if_acquire_raises_lease_ended
    assert_equal [Ticketing::LeaseEndedError, ""], outcome(method(:overrun), lease: 1)
  end

  def test_a_late_block_that_raises_its_own_error_warns
    assert_equal [KeyError, WARNING], outcome(proc { |ticket| overrun(ticket) || raise(KeyError) }, lease: 1)
  end

  def test_no_warning_if_the_lease_runs_out_during_the_release
    tickets = Thread::Queue.new
    result = outcome(proc { |ticket| (tickets << ticket) && 7 }, lease: 1) do
      overrun(tickets.pop)
      @script.answer("N")
    end
    assert_equal [7, ""], result
  end

  def test_no_warning_for_a_release_that_is_retried_after_a_lost_reply
    assert_quiet_retry { @script.next }
  end

  def test_no_warning_for_a_release_that_is_retried_across_a_restart
    assert_quiet_retry { @script.peers.delete(@script.next.first).socket.close }
  end

  def test_no_warning_for_a_release_that_is_retried_across_a_change_of_leader
    assert_quiet_retry { @script.answer("I") }
  end

  def assert_quiet_retry
    result = outcome(:token.to_proc) do
      yield
      assert_equal 7, @script.answer("N").token
    end
    assert_equal [7, ""], result
  end

  def test_a_handler_that_raises_does_not_disturb_the_call_or_closing
    Warning.stub(:warn, ->(*, **) { raise NotImplementedError }) do
      assert_equal [7, ""], outcome(:token.to_proc)
    end
  end

  def test_a_broker_warns_at_most_once_a_minute
    world = World.single
    _, warnings = capture_io do
      [0, 59, 60].each { |seconds| world.grant(seconds).warn_of_loss(world.now + seconds) }
    end
    assert_equal %w[0 60], warnings.scan(/fencing token (\d+)/).flatten
  end
end
