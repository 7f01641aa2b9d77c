# frozen_string_literal: true

require "world"

# Tests of withdrawals in virtual time.
class WithdrawalTest < Minitest::Test
  include Ticketing

  # Loses an acquire with its connection. Returns the call.
  def lose(world, **terms)
    call = world.acquire("k", **terms)
    connection, request = world.one
    @id = request.request_id
    world.cut(connection)
    call
  end

  # Cancels a sent acquire. Returns its connection and its request.
  def cancel(world)
    call = world.acquire("k")
    connection, request = world.one
    @id = request.request_id
    call.abandon(world.now)
    assert_instance_of CancelledError, call.outcome
    [connection, request]
  end

  # Returns the only request that was sent, which must withdraw the acquire, with its connection.
  def withdrawal(world)
    connection, request = world.one
    assert_equal ["R", World::WITHDRAWAL_KEYS, @id], [request.op, request.keys, request.token]
    [connection, request]
  end

  def answer_withdrawal(world, op, value = 0)
    connection, request = withdrawal(world)
    world.reply(connection, op, request.request_id, value)
  end

  def test_a_lost_acquire_is_sent_again_once_its_withdrawal_is_confirmed
    world = World.single
    call = lose(world, wait: 5)
    [["I", 0], ["M", 255], ["E", 3], ["E", 4]].each do |op, value|
      answer_withdrawal(world, op, value)
      assert_empty world.sent
      world.pass(0.1)
    end
    world.pass(1)
    answer_withdrawal(world, "R")
    connection, request = world.one
    assert_equal ["A", ["k"], 4], [request.op, request.keys, request.wait]
    world.reply(connection, "A", request.request_id, 8)
    assert_equal 8, call.outcome.token
  end

  def test_a_withdrawal_without_an_answer_is_sent_over_another_connection
    world = World.single
    lose(world, wait: 20)
    first, = withdrawal(world)
    world.pass(0.1)
    world.up(world.connections.find { |connection| !connection.usable? })
    world.pass(1.9)
    second, = withdrawal(world)
    refute_same first, second
  end

  def test_a_withdrawal_that_is_confirmed_after_the_wait
    world = World.single
    call = lose(world, wait: 1)
    world.pass(1.5)
    answer_withdrawal(world, "R")
    assert_instance_of TimeoutError, call.outcome
    assert_empty world.sent
  end

  def test_a_lost_acquire_whose_withdrawal_is_not_confirmed
    [["N", 0], ["E", 1], ["E", 6]].each do |op, value|
      world = World.single
      call = lose(world)
      answer_withdrawal(world, op, value)
      assert_instance_of IndeterminateError, call.outcome
      world.pass(20)
      assert_empty world.sent
      assert_equal 0, world.pending_count
    end
    world = World.single
    call = lose(world, wait: 2)
    world.pass(6.9)
    assert_nil call.outcome
    world.pass(0.1)
    assert_instance_of IndeterminateError, call.outcome
  end

  def test_leadership_lost_ends_the_connection
    world = World.cluster
    world.reply(world.connections[0], "L", 0, 0)
    2.times { world.acquire("k") }
    world.sent
    world.reply(world.connections[0], "L", 0, 1)
    world.reply(world.connections[0], "I", 1)
    assert_equal [world.connections[0]], world.disconnects
    withdrawals = world.sent
    assert_equal([[1, 1], [1, 2]], withdrawals.map { |connection, request| [connection.slot, request.token] })
  end

  def test_an_acquire_that_is_cancelled_during_its_withdrawal_is_not_sent_again
    world = World.single(pending_limit: 1)
    call = lose(world)
    call.abandon(world.now)
    assert_instance_of CancelledError, call.outcome
    assert_equal 0, world.pending_count
    answer_withdrawal(world, "R")
    assert_empty world.sent
  end

  def test_a_cancelled_acquire_that_is_lost_is_withdrawn_until_that_is_confirmed
    world = World.single
    connection, = cancel(world)
    assert_same connection, withdrawal(world)[0]
    world.cut(connection)
    10.times do
      world.keep_alive(withdrawal(world)[0])
      world.pass(2)
    end
    answer_withdrawal(world, "R")
    world.pass(10)
    assert_empty world.sent
  end

  def test_cancelled_acquires_do_not_count
    world = World.single(pending_limit: 1)
    3.times do
      cancel(world)
      withdrawal(world)
    end
    assert_nil world.acquire("k").outcome
  end

  def test_cancelled_acquires_do_not_count_after_a_refused_withdrawal
    world = World.single(pending_limit: 1)
    world.cut(world.connections[1])
    world.refuse_withdrawal
    cancel(world)
    assert_nil world.acquire("k").outcome
  end

  def test_close_waits_for_the_withdrawal_of_a_lost_acquire
    world = World.single
    call = lose(world)
    world.engine.close(world.now)
    assert_instance_of IndeterminateError, call.outcome
    refute_predicate world.engine, :closed?
    answer_withdrawal(world, "R")
    assert_predicate world.engine, :closed?
    assert_nil world.timers.next
  end

  # Pauses a waiter until after its answer grace, and runs `steps` as it wakes up: its connections are lost,
  # its timers fire and its program closes the broker. Returns the world.
  def wake_up_late(steps, **terms)
    world = World.single
    call = world.acquire("k", **terms)
    @id = world.one[1].request_id
    world.now += 7

    steps.each do |step|
      case step
      when :loss then world.connections.each { |connection| world.cut(connection) }
      when :timers then world.timers.expire(world.now)
      when :close then world.engine.close(world.now)
      end
    end
    assert_instance_of IndeterminateError, call.outcome
    world
  end

  def test_close_waits_for_a_withdrawal_that_begins_after_the_answer_grace
    [{ wait: 1 }, { wait_max: 1 }].product(%i[loss timers close].permutation.to_a) do |terms, steps|
      world = wake_up_late(steps, **terms)
      world.pass(0.125)
      refute_predicate world.engine, :closed?, "#{terms} #{steps}"

      world.up(world.connections.first)
      answer_withdrawal(world, "R")
      assert_predicate world.engine, :closed?
    end
  end

  def test_a_withdrawal_that_begins_after_the_answer_grace_delays_close_for_five_seconds_at_most
    [{ wait: 1 }, { wait_max: 1 }].each do |terms|
      world = wake_up_late(%i[loss], **terms)
      world.pass(4.9)
      world.engine.close(world.now)
      refute_predicate world.engine, :closed?

      world.pass(0.2)
      assert_predicate world.engine, :closed?
    end
  end
end
