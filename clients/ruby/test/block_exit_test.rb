# frozen_string_literal: true

require "timeout"
require "scripted"

# Tests each way to leave a block, within its lease and after it.
class BlockExitTest < Minitest::Test
  LOSS = /\Aticketing: the lock on "k" \(fencing token \d+\) ended before .*; ask for a longer lease\n\z/

  def setup
    @server = Granter.new(2)
    @broker = Ticketing.open(@server.address, timing: Script::QUICK)
    @broker.ready(Server::TIMEOUT)
  end

  def teardown
    @broker.close
    @server.close
    assert_empty @server.held
  end

  def test_early_exits_within_the_lease_keep_their_value
    assert_equal [7] * 4, early_exits(:in_time).map(&:call)
  end

  def test_early_exits_after_the_lease_raise
    early_exits(:late).each do |leave|
      assert_includes assert_raises(Ticketing::LeaseEndedError, &leave).message, 'held the key "k"; ask for'
    end
  end

  def test_a_release_is_too_late_if_a_suspension_has_ended_the_lease
    suspended = 0
    stubbing(Ticketing::Clocks, :wall, -> { Time.now.to_f + suspended }) do
      # Don't read the lease before the release, because a ticket remembers a suspension that it has seen.
      assert_raises(Ticketing::LeaseEndedError) { in_time { suspended = 31 } }
    end
  end

  def test_a_block_that_released_in_time_may_break_later
    result = @broker.acquire("k", wait: 5, lease: 1) do |ticket|
      ticket.release
      overrun(ticket)
      break 7
    end
    assert_equal 7, result
  end

  def test_an_exit_or_a_signal_in_a_late_block_is_not_replaced_and_the_loss_is_printed
    [SystemExit, Interrupt].each do |kind|
      assert_output(nil, LOSS) { assert_raises(kind) { late { raise kind } } }
    end
  end

  def test_a_forked_child_that_exits_from_the_block_prints_no_loss
    _, errors = capture_subprocess_io do
      @broker.acquire("k", wait: 5, lease: 1) do |ticket|
        child = fork
        next ticket.release && Process.wait(child) if child

        overrun(ticket)
        exit
      end
    rescue SystemExit
      $stderr.flush # `exit!` would drop what is buffered.
      exit!
    end
    assert_empty errors
  end

  def test_a_late_break_raises_while_an_earlier_exception_is_being_handled
    raise KeyError
  rescue KeyError
    assert_raises(Ticketing::LeaseEndedError) { late { break } }
  end

  def test_a_timeout_of_a_late_block_is_not_replaced
    assert_output(nil, LOSS) { assert_raises(Timeout::Error) { Timeout.timeout(2) { late { sleep } } } }
  end

  def test_a_late_break_raises_inside_a_timeout_that_has_not_expired
    assert_raises(Ticketing::LeaseEndedError) { Timeout.timeout(Server::TIMEOUT) { late { break } } }
  end

  def test_a_late_break_raises_after_the_block_has_rescued_a_timeout
    assert_raises(Ticketing::LeaseEndedError) do
      late do
        Timeout.timeout(0.01) { sleep }
      rescue Timeout::Error
        break
      end
    end
  end

  def test_a_killed_thread_stays_killed
    is_late = Thread::Queue.new
    thread = Thread.new do
      late { (is_late << true) && sleep }
    rescue Ticketing::LeaseEndedError
      :revived
    end
    is_late.pop

    assert_output(nil, LOSS) { assert_nil thread.kill.value }
  end

  private

  def early_exits(lock)
    [
      -> { send(lock) { return 7 } },
      -> { send(lock) { break 7 } },
      -> { send(lock) { next 7 } },
      -> { catch(:halt) { send(lock) { throw :halt, 7 } } }
    ]
  end

  def in_time(&work) = @broker.acquire("k", wait: 5, lease: 30, &work)

  def late
    @broker.acquire("k", wait: 5, lease: 1) do |ticket|
      overrun(ticket)
      yield
    end
  end

  def overrun(ticket)
    sleep(0.05) while ticket.remaining.positive?
  end
end
