# frozen_string_literal: true

require "ticketing/testing"
require "world"

# Long waits, mostly in virtual time.
class LongWaitTest < Minitest::Test
  include Ticketing
  include TestHelper

  WEEK = 7 * 86_400

  def setup
    @world = World.single
    @connection = @world.connections.first
  end

  # Returns a long wait whose request was lost with all connections.
  def outage(wait_max)
    call = @world.acquire("k", wait_max: wait_max)
    @world.one
    @world.connections.each { |connection| @world.cut(connection) }
    call
  end

  def dial
    @world.pass(0.125) until @connection.phase == :connecting
  end

  def withdrawal_after_the_outage
    dial
    _, withdrawal = @world.up(@connection).one
    assert_equal World::WITHDRAWAL_KEYS, withdrawal.keys
    withdrawal
  end

  def assert_withdrawn_in_the_background
    @world.pass(5)
    assert_predicate @world.context.pending, :settled?
    @world.pass(580)
    withdrawal_after_the_outage
    @world.cut(@connection)
    @world.pass(16)
    dial
    assert_empty @world.up(@connection).sent
  end

  def test_every_form_takes_wait_max_without_a_wait
    assert ticketing_broker.acquire("a", wait_max: WEEK, lease: 30).release
    assert_equal %w[a b], ticketing_broker.acquire_set(%w[a b], wait_max: WEEK, lease: 30, &:keys)
  end

  def test_a_bad_wait_names_wait_max
    [[nil, nil], [256, nil], [256, 300], [5, -1], [5, WEEK + 0.1], [5, Float::NAN], [5, "300"],
     [5, false]].each do |wait, wait_max|
      error = assert_raises(InvalidInputError) { @world.acquire("k", wait: wait, wait_max: wait_max) }
      assert_includes error.message, "wait_max"
    end
  end

  def test_the_rounds_of_a_week_keep_one_place
    call = @world.acquire("k", wait_max: WEEK)
    assert_equal WEEK + 5, call.limit(TIMING)
    waits = []
    until call.outcome
      connection, request = @world.one
      waits << request.wait
      @world.now += request.wait
      @world.reply(connection, "T", request.request_id)
    end
    assert_instance_of Ticketing::TimeoutError, call.outcome
    assert_equal ([255] * (WEEK / 255)) + [WEEK % 255], waits
    assert_equal([1_000_000_000] * (waits.size - 1), @world.hints.map { |_, hint| hint.token })
  end

  def test_it_outlasts_an_outage_of_many_rounds
    call = outage(WEEK)
    @world.pass(700)
    @world.reply(@connection, "R", withdrawal_after_the_outage.request_id)
    @world.reply(@connection, "A", @world.one.last.request_id, 7)
    assert_in_delta @world.now + 30, call.outcome.valid_before
  end

  def test_a_wait_that_is_interrupted_in_a_long_outage
    call = outage(WEEK)
    @world.pass(700)
    call.abandon(@world.now)
    assert_instance_of CancelledError, call.outcome
    assert_withdrawn_in_the_background
  end

  def test_a_wait_that_ends_in_a_long_outage
    call = outage(697)
    @world.pass(701)
    assert_nil call.outcome
    @world.pass(1)
    assert_instance_of IndeterminateError, call.outcome
    assert_withdrawn_in_the_background
  end

  def test_a_token_that_is_refused_late_ends_the_wait
    sent = outage(WEEK)
    unsent = @world.acquire("k", wait_max: WEEK)
    @world.pass(300)
    dial
    @connection.connected(@connection.epoch, @world.now)
    @world.feed(@connection, "#{Server.hello}\0")
    @world.pass(5)
    assert_equal [IndeterminateError, UnauthorizedError], [sent.outcome.class, unsent.outcome.class]
    assert_empty @world.timers.owners.grep(LongWait)
  end
end
