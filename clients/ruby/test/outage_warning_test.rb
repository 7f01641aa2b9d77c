# frozen_string_literal: true

require "scripted"
require "world"

# When a long wait warns, and of what, in virtual time.
class OutageWarningTest < Minitest::Test
  include Ticketing

  def warnings = @world.callbacks.warnings

  # Answers each request at once, for that many seconds.
  def refuse(seconds, op, value = 0)
    (seconds * 8).times do
      @world.pass(0.125)
      @world.sent.each { |connection, request| @world.reply(connection, op, request.request_id, value) }
    end
  end

  def test_calls_without_a_connection_share_one_warning_a_minute
    @world = World.new
    3.times { @world.acquire("k\e", "z", wait_max: 3600) }
    @world.pass(129)
    assert_equal(%w[10 70], warnings.map { |line| line[/request for (\d+) s: /, 1] })
    assert_match(/\Aticketing: still waiting for "k\\[^"]+", but .*reached: 127.0.0.1:5225.*\z/, warnings[0])
  end

  def test_a_plain_wait_and_a_wait_that_ends_just_then_do_not_warn
    @world = World.new
    calls = [@world.acquire("k", wait: 60), @world.acquire("k", wait_max: 10)]
    @world.pass(60)
    calls.each { |call| assert_instance_of NotConnectedError, call.outcome }
    assert_empty warnings
  end

  def test_refusals_count_from_the_end_of_the_last_round
    { ["B"] => BusyError, ["E", Wire::NOT_ACTIVE] => NoLeaderError }.each do |reply, error|
      @world = World.single
      @world.acquire("k", wait_max: 3600)
      refuse(20, "T")
      refuse(9, *reply)
      assert_empty warnings
      refuse(2, *reply)
      assert_equal(["10 s: #{error.new.message}"], warnings.map { |line| line[/request for (.*)/, 1] })
    end
  end

  def test_a_standby_that_loses_its_leader_counts_from_then_and_names_it
    @world = World.cluster
    @world.acquire("k", wait_max: 3600)
    leader, = @world.one
    refuse(30, "R") # Its probes.
    @world.cut(leader)
    refuse(9, "M", 0) # Its withdrawals.
    assert_empty warnings
    refuse(1, "M", 0)
    assert_match(/for 10 s: the leader \(slot 0\) at 127.0.0.1:1 cannot be reached/, warnings.first)
  end
end

# The program's own handler of warnings disturbs no call.
class WarningHandlerTest < Minitest::Test
  AT_ONCE = Script::QUICK.dup.tap do |timing|
    timing.outage = timing.warning_pause = timing.close_drain = 0
    timing.probe = timing.silence = timing.release_attempt = Server::TIMEOUT
  end.freeze

  def setup
    @script = Script.new
    @broker = Ticketing.open(@script.address, timing: AT_ONCE)
    2.times { @script.accept }
    @warners = Thread::Queue.new
  end

  def teardown
    @broker.close
    @script.close
  end

  def with_handler(ending, &test)
    handler = lambda do |*, **|
      @warners << Thread.current
      ending.call
    end
    Timeout.timeout(Server::TIMEOUT) { stubbing(Warning, :warn, handler, &test) }
  end

  def refuse = @script.answer("E", Ticketing::Wire::NOT_ACTIVE)

  def test_a_handler_that_blocks_delays_no_grant_no_renewal_and_no_lease_end
    blocked, ended = Array.new(2) { Thread::Queue.new }
    with_handler(-> { blocked.pop }) do
      call = Thread.new { @broker.acquire("k", wait_max: 3600, lease: 3, hold_max: 3600) }
      3.times { refuse }
      warner = @warners.pop
      @script.answer("A", 7)
      @script.answer("G")
      call.value.on_lease_end { ended << true }
      assert_equal "G", @script.answer("N").op
      assert ended.pop
      assert_predicate warner, :alive?
      assert_empty @warners
    end
  ensure
    blocked.close
  end

  def test_a_handler_that_raises_ends_neither_the_call_nor_the_warnings
    with_handler(-> { raise NotImplementedError }) do
      call = Thread.new { @broker.acquire("k", wait_max: 3600, lease: 30, &:token) }
      2.times do
        refuse
        @warners.pop.join # It would raise an exception that has ended the thread.
      end
      @script.answer("A", 7)
      @script.answer("R")
      assert_equal 7, call.value
    end
  end
end
