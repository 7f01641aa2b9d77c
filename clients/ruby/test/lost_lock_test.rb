# frozen_string_literal: true

require "timeout"
require "scripted"

# Tests blocks whose release is answered with NotHeld.
class LostLockTest < Minitest::Test
  LOSS = 'the lock on "k" (fencing token 7) ended before the work did, so another client may have held ' \
         "the key; an operator freed it or the server lost it in a restart, so check the server's log"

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

  # Runs `program` in a thread, and returns its result or the message of its error. The block answers the
  # release; by default, the answer is NotHeld.
  def outcome(program)
    call = Thread.new do
      program.call
    rescue StandardError => e
      e.message
    end
    @script.answer("A", 7)
    block_given? ? yield : @script.answer("N")
    call.value
  end

  def lock(lease: 30, **terms, &work) = @broker.acquire("k", wait: 5, lease: lease, **terms, &work)

  def test_a_long_hold_that_is_lost_after_its_last_renewal_raises
    result = outcome(-> { lock(hold_max: 60, &:token) }) do
      @script.answer("G")
      @script.answer("N")
    end
    assert_equal LOSS, result
  end

  def test_early_exits_raise
    assert_equal LOSS, outcome(-> { lock { return 7 } })
    assert_equal LOSS, outcome(-> { lock { break 7 } })
    assert_equal LOSS, outcome(-> { catch(:halt) { lock { throw :halt, 7 } } })
  end

  def test_a_timeout_is_not_replaced
    assert_output(nil, "ticketing: #{LOSS}\n") do
      assert_equal "execution expired", outcome(-> { Timeout.timeout(2) { lock { sleep } } })
    end
  end

  def test_a_killed_thread_stays_killed
    assert_output(nil, "ticketing: #{LOSS}\n") { assert_nil outcome(-> { lock { Thread.current.kill } }) }
  end

  def test_a_failing_warning_handler_does_not_replace_the_exception_of_the_block
    stubbing(Warning, :warn, ->(*) { raise "from the handler" }) do
      assert_equal "own", outcome(-> { lock { raise "own" } })
    end
  end

  def test_a_refused_attempt_cannot_have_released_the_lock
    result = outcome(-> { lock(&:token) }) do
      @script.answer("E", Ticketing::Wire::NO_LEADER)
      @script.answer("N")
    end
    assert_equal LOSS, result
  end

  def test_no_error_if_the_block_released_the_lock
    assert_equal false, outcome(-> { lock(&:release) })
  end

  def test_no_error_if_the_lease_runs_out_during_the_release
    tickets = Thread::Queue.new
    result = outcome(-> { lock(lease: 1) { |ticket| (tickets << ticket) && 7 } }) do
      ticket = tickets.pop
      sleep(0.05) while ticket.remaining.positive?
      @script.answer("N")
    end
    assert_equal 7, result
  end

  def test_no_error_for_a_release_that_is_retried_after_a_lost_reply
    assert_retry_succeeds { @script.next }
  end

  def test_no_error_for_a_release_that_is_retried_across_a_change_of_leader
    assert_retry_succeeds { @script.answer("I") }
  end

  def assert_retry_succeeds
    result = outcome(-> { lock(&:token) }) do
      yield
      assert_equal 7, @script.answer("N").token
    end
    assert_equal 7, result
  end
end
