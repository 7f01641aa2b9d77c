# frozen_string_literal: true

require "scripted"

# Interrupts calls at every line of the library in turn, holds them up, and makes calls in a signal handler.
class InterruptTest < Minitest::Test
  LIBRARY = File.expand_path("../lib/ticketing/", __dir__)
  README = File.read(File.expand_path("../README.md", __dir__), encoding: "UTF-8")
  class_eval(README[/^def acquire_within.*?^end$/m])

  def setup
    @server = Granter.new(2)
    @broker = Ticketing.open(@server.address, timing: Script::QUICK)
  end

  def teardown
    @broker.close
    @server.close
    assert_empty @server.held
  end

  def test_an_interrupt_at_any_line_leaves_no_lock
    at_every_line { acquire { nil } }
  end

  def test_the_readmes_deadline_loses_no_ticket_at_any_step
    GC.disable # A lost ticket's finalizer would release its lock.
    expire = -> { Thread.current.raise(Timeout::Error) }
    outcomes = []
    (0..).find do |step|
      ticket = nil
      was_reached = at_step(step, expire) do
        ticket = acquire_within(Server::TIMEOUT, @broker, "k", wait: 5, lease: 30)
      rescue Timeout::Error
        nil
      end
      was_released = ticket&.release
      outcomes << was_released if was_reached
      !was_reached
    end

    Timeout.timeout(Server::TIMEOUT) { sleep 0.01 until @server.held.empty? }
    assert_equal Set[nil, true], outcomes.to_set, "both the deadline and the grant must have won"
  ensure
    GC.enable
  end

  def test_an_interrupted_release_can_be_called_again
    at_every_line(-> { acquire }) do |ticket|
      ticket.release
    rescue Ticketing::CancelledError
      assert_equal true, ticket.release
      raise
    end
  end

  def test_calls_in_a_signal_handler
    done = Thread::Queue.new
    previous = Signal.trap(:USR1) do
      done << acquire.release
      @broker.close
      done << :closed
    end
    Process.kill(:USR1, Process.pid)
    assert_equal [true, :closed], [done.pop, done.pop]
  ensure
    Signal.trap(:USR1, previous)
  end

  def test_a_signal_handler_uses_the_broker_at_any_step_of_a_call
    results = []
    previous = Signal.trap(:USR1) { results << acquire.release }
    at_every_step { Process.kill(:USR1, Process.pid) }
    assert_equal [true], results.uniq
  ensure
    Signal.trap(:USR1, previous)
  end

  def test_a_caller_that_is_held_up_at_any_step_disturbs_no_call
    at_every_step { assert_equal true, Thread.new { acquire.release }.value }
  end

  private

  # Takes and releases a lock once for each step of doing so, and runs the block at that step. Every release
  # must succeed, and no connection may be closed.
  def at_every_step(&delay)
    count = (0..).find do |step|
      3.times { acquire.release } # As a busy program does.
      was_reached = at_step(step, delay) { assert_equal true, acquire.release }
      assert_equal 2, @server.open_count
      !was_reached
    end
    assert_operator count, :>, 20
  end

  # Ruby runs signal handlers and changes threads when a method or block returns.
  def at_step(step, delay, &work)
    caller = Thread.current
    trace = TracePoint.new(:c_return, :return, :b_return) do |point|
      delay.call if Thread.current.equal?(caller) && point.path.start_with?(LIBRARY) && (step -= 1) == -1
    end
    trace.enable(&work)
    step.negative?
  end

  def acquire(&work)
    @broker.acquire("k", wait: 5, lease: 30, &work)
  end

  # Runs the block once for each line of the library in it, and interrupts it before that line.
  def at_every_line(prepare = -> {}, &work)
    line = 0
    line += 1 while interrupted?(line, prepare.call, &work)
    assert_operator line, :>, 10
  end

  # Interrupts the block before it runs its line of that number. Returns false if it has fewer lines.
  def interrupted?(line, argument)
    caller = Thread.current
    trace = TracePoint.new(:line) do |point|
      next unless Thread.current.equal?(caller) && point.path.start_with?(LIBRARY)

      line -= 1
      caller.raise(Ticketing::CancelledError) if line == -1
    end
    trace.enable { yield argument }
    line.negative?
  rescue Ticketing::CancelledError
    true
  end
end
