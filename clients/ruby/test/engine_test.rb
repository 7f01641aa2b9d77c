# frozen_string_literal: true

require "world"

# Tests of calls in virtual time: every outcome of clients/BEHAVIOUR.md.
class EngineTest < Minitest::Test
  include Ticketing

  def test_acquire_and_release
    world = World.single
    call = world.acquire("k")
    world.now += 0.25 # The request stays in the queue this long.
    connection, request = world.one
    assert_equal ["A", 1, ["k"], 10, 30, 0], request.to_a
    sent_at = world.now
    world.now += 2
    world.reply(connection, "A", 1, (2**64) - 1)
    assert_equal [(2**64) - 1, sent_at + 30], [call.outcome.token, call.outcome.valid_before]
    release = world.release(call.outcome)
    connection, request = world.one
    assert_equal ["R", ["k"], (2**64) - 1], [request.op, request.keys, request.token]
    world.reply(connection, "R", request.request_id)
    assert_equal true, release.outcome
    assert_equal 0, world.pending_count
  end

  def test_a_set_is_one_request
    world = World.single
    call = world.acquire("b", "a", "b")
    connection, request = world.one
    assert_equal ["S", %w[a b]], [request.op, request.keys]
    world.reply(connection, "S", 1, 3)
    assert_instance_of Grant, call.outcome
  end

  def test_definite_answers
    { ["T", 0] => TimeoutError, ["B", 0] => BusyError, ["E", 1] => RejectedError,
      ["E", 2] => RejectedError }.each do |(op, value), error|
      world = World.single
      call = world.acquire("k")
      connection, request = world.one
      world.reply(connection, op, request.request_id, value)
      assert_instance_of error, call.outcome
      assert_equal value, call.outcome.code if error == RejectedError
    end
  end

  def test_requests_to_a_node_that_is_not_leader_are_retried
    [["M", 255], ["E", 3], ["E", 4]].each do |op, value|
      world = World.single
      call = world.acquire("k", wait: 1)
      began = world.now
      times = []
      until call.outcome
        world.sent.each do |connection, request|
          times << (world.now - began).round(3)
          assert_equal 1, request.wait
          world.reply(connection, op, request.request_id, value)
        end
        world.pass_to_next
      end
      assert_equal [0, 0.01, 0.03, 0.07, 0.15, 0.25, 0.35], times.first(7)
      assert_instance_of NoLeaderError, call.outcome
      assert_in_delta 1, world.now - began
    end
  end

  def test_the_wait_sent_is_what_is_left_rounded_up
    world = World.new
    call = world.acquire("k", wait: 2.5) # Rounded up to 3.
    world.pass(1.5)
    world.up
    connection, request = world.one
    assert_equal 2, request.wait
    world.reply(connection, "T", request.request_id)
    assert_instance_of TimeoutError, call.outcome
  end

  def test_an_undelayed_wait_is_sent_exactly
    [1, 255].each do |wait|
      world = World.single
      world.now = 1_000_000.1 # Sums of large floats are imprecise.
      world.acquire("k", wait: wait)
      assert_equal wait, world.one[1].wait
    end
  end

  def test_a_call_whose_wait_has_ended_sends_nothing
    world = World.single
    call = world.acquire("k", wait: 1)
    world.now += 1.5 # Neither the output nor the timers were read.
    assert_empty world.sent
    assert_instance_of TimeoutError, call.outcome
  end

  def test_an_immediate_try_searches_for_a_server_for_five_seconds
    world = World.new
    call = world.acquire("k", wait: 0)
    world.pass(4.9)
    assert_nil call.outcome
    world.pass(0.1)
    assert_instance_of NotConnectedError, call.outcome
  end

  def test_a_queued_request_is_retried_on_another_connection
    world = World.single
    world.take_writable
    call = world.acquire("k")
    queued, = world.take_writable
    world.cut(queued)
    assert_nil call.outcome
    connection, request = world.one # The retry comes without a pause.
    refute_same queued, connection
    world.reply(connection, "A", request.request_id, 5)
    assert_instance_of Grant, call.outcome
  end

  def test_without_an_answer_it_is_indeterminate_and_a_silent_connection_is_closed
    world = World.single
    world.pass(1)
    call = world.acquire("k", wait: 2)
    connection, = world.one
    world.pass(6.9)
    assert_nil call.outcome
    world.pass(0.1)
    assert_instance_of IndeterminateError, call.outcome
    assert_equal [connection], world.disconnects
    assert_equal 0, world.pending_count
  end

  def test_a_grant_after_the_grace_is_released
    world = World.single
    call = world.acquire("k", wait: 2)
    connection, request = world.one
    # The connection is not silent, because another request is answered on it.
    world.acquire("elsewhere")
    world.acquire("other")
    _, other = world.sent.find { |at, _| at.equal?(connection) }
    world.pass(2)
    world.reply(connection, "T", other.request_id)
    5.times do
      world.pass(1)
      world.keep_alive(connection)
    end
    assert_instance_of IndeterminateError, call.outcome
    refute_includes world.disconnects, connection
    world.reply(connection, "A", request.request_id, 8)
    assert_includes world.sent.map { |_, sent| [sent.op, sent.token] }, ["R", 8]
  end

  def test_a_queued_request_of_an_interrupted_call_is_never_sent
    world = World.single
    call = world.acquire("k")
    call.abandon(world.now)
    assert_instance_of CancelledError, call.outcome
    assert_empty world.sent
    assert_equal 0, world.pending_count
  end

  def test_a_discarded_request_does_not_repeat_the_one_before_it
    world = World.single
    calls = %w[a b c d].map { |key| world.acquire(key) }
    calls.last(2).each { |call| call.abandon(world.now) }
    assert_equal [["a"], ["b"]], world.sent.map { |_, request| request.keys }.sort
  end

  def test_the_grant_of_an_interrupted_call_is_released
    world = World.single
    call = world.acquire("k")
    connection, request = world.one
    world.reply(connection, "A", request.request_id, 6)
    call.abandon(world.now)
    assert_equal 6, world.one[1].token
  end

  def test_too_little_lease_left
    { 2 => Grant, 2.1 => InsufficientLeaseError }.each do |late, outcome|
      world = World.single
      call = world.acquire("k", lease: 10, budget: 8)
      connection, request = world.one
      world.pass(late)
      world.reply(connection, "A", request.request_id, 6)
      assert_instance_of outcome, call.outcome
      tokens = world.sent.map { |_, sent| sent.token }
      assert_equal outcome == InsufficientLeaseError, tokens.include?(6)
    end
  end

  def test_the_wait_is_over_without_a_connection
    world = World.new
    call = world.acquire("k", wait: 3)
    ready = world.ready(2)
    world.connections.each { |connection| connection.lost(connection.epoch, "refused", world.now) }
    world.pass(3)
    assert_instance_of NotConnectedError, call.outcome
    assert_instance_of NotConnectedError, ready.outcome
    assert_match(/refused/, ready.outcome.message)
  end

  def test_a_refused_token_is_remembered_until_one_is_accepted
    world = World.new
    call = world.acquire("k", wait: 3)
    world.connections.each do |connection|
      connection.connected(connection.epoch, world.now)
      world.feed(connection, Server.hello)
      connection.output(connection.epoch, world.now)
      world.feed(connection, "\0")
    end
    world.pass(3)
    assert_instance_of UnauthorizedError, call.outcome
    world.up(world.connections[0])
    assert_equal true, world.ready(0).outcome
  end

  def test_the_pending_limit
    world = World.single(pending_limit: 2)
    calls = [world.acquire("a"), world.acquire("b")]
    assert_instance_of ClientCapacityError, world.acquire("c").outcome
    world.sent.each { |connection, request| world.reply(connection, "T", request.request_id) }
    calls.each { |call| assert_instance_of TimeoutError, call.outcome }
    assert_nil world.acquire("c").outcome
  end

  # Release.

  def test_release_answers
    { "R" => true, "N" => false }.each do |op, outcome|
      world = World.single
      call = world.release
      connection, request = world.one
      world.reply(connection, op, request.request_id)
      assert_equal outcome, call.outcome
    end
  end

  def test_release_refused
    world = World.single
    call = world.release
    connection, request = world.one
    world.reply(connection, "E", request.request_id, 6)
    assert_equal :group_mismatch, RejectedError::CODES.fetch(call.outcome.code)
  end

  def test_release_is_sent_again_elsewhere
    world = World.single
    call = world.release
    [["M", 255], ["I", 0], ["E", 3], ["E", 4]].each do |op, value|
      connection, request = world.one
      world.reply(connection, op, request.request_id, value)
      world.pass(0.009)
      assert_empty world.sent
      world.pass(0.1)
    end
    world.cut(world.one[0])
    world.pass(0.1)
    connection, request = world.one
    world.reply(connection, "R", request.request_id)
    assert_equal true, call.outcome
  end

  def test_release_without_an_answer_is_sent_again_after_two_seconds
    world = World.single
    call = world.release
    first, request = world.one
    world.pass(1.9)
    assert_empty world.sent
    world.pass(0.1)
    second, = world.one
    refute_same first, second
    [first, second].each { |connection| world.keep_alive(connection) }
    world.pass(2)
    assert_same first, world.one[0] # Its attempt is the oldest.
    world.reply(first, "R", request.request_id) # A late answer is valid.
    assert_equal true, call.outcome
    world.pass(10)
    assert_empty world.sent
  end

  def test_the_release_window
    world = World.single
    call = world.release
    world.sent
    world.pass(4.9)
    assert_nil call.outcome
    world.pass(0.1)
    assert_instance_of ReleaseUnconfirmedError, call.outcome
  end

  def test_release_waits_for_a_connection
    world = World.new
    call = world.release
    world.pass(1)
    world.up(world.connections[0])
    connection, request = world.one
    world.reply(connection, "R", request.request_id)
    assert_equal true, call.outcome
  end

  def test_every_lock_can_be_released_at_once
    world = World.single
    world.cut(world.connections[1])
    releases = Array.new(Limits::OUTSTANDING_MAX + 1) { world.release }
    # The server reads them before it answers.
    sizes = Array.new(2) do
      requests = world.sent.map { |_, request| request }
      world.feed(world.connections[0], requests.map { |request| Server.reply("R", request.request_id) }.join)
      requests.size
    end
    assert_equal [Limits::OUTSTANDING_MAX, 1], sizes
    assert(releases.all? { |release| release.outcome == true })
  end

  def test_callers_of_one_release_get_the_same_result
    world = World.single
    grant = world.grant
    first = world.release(grant)
    second = world.release(grant)
    connection, request = world.one
    world.reply(connection, "R", request.request_id)
    third = world.release(grant)
    assert_equal([true] * 3, [first, second, third].map(&:outcome))
    assert_empty world.sent
  end

  def test_a_release_that_failed_can_be_tried_again
    world = World.single
    grant = world.grant
    first = world.release(grant)
    connection, request = world.one
    world.reply(connection, "E", request.request_id, 6)
    assert_instance_of RejectedError, first.outcome
    second = world.release(grant)
    world.sent
    world.pass(5)
    assert_instance_of ReleaseUnconfirmedError, second.outcome
    third = world.release(grant)
    world.up.pass(4.9)
    assert_nil third.outcome
    connection, request = world.sent.last
    world.reply(connection, "R", request.request_id)
    assert_equal true, third.outcome
  end

  # Closing.

  def test_close
    world = World.single
    sent = world.acquire("sent")
    connection, request = world.one
    queued = world.acquire("queued")
    release = world.release(world.grant(2))
    world.engine.close(world.now)
    assert_instance_of IndeterminateError, sent.outcome
    assert_instance_of ClosedError, queued.outcome
    assert_instance_of ClosedError, world.acquire("k").outcome
    late = world.release(world.grant(4))
    world.reply(connection, "A", request.request_id, 3) # The late grant is released while the broker closes.
    answers = world.sent
    # The withdrawal has the acquire's request id.
    assert_equal([1, 2, 3, 4], answers.map { |_, answer| answer.token }.sort)
    answers.each do |releasing, answer|
      refute_predicate world.engine, :closed?
      world.reply(releasing, "R", answer.request_id)
    end
    assert_predicate world.engine, :closed?
    assert_equal [true, true], [release.outcome, late.outcome]
    assert_instance_of ClosedError, world.release(world.grant(5)).outcome
    assert_equal world.connections.to_set, world.disconnects.to_set
    world.engine.close(world.now)
  end

  def test_close_gives_up_after_five_seconds
    world = World.single
    release = world.release(world.grant(1))
    world.sent
    world.pass(3)
    world.engine.close(world.now)
    world.pass(5)
    assert_predicate world.engine, :closed?
    assert_instance_of ReleaseUnconfirmedError, release.outcome
  end

  def test_an_exit_waits_for_a_release_that_was_unconfirmed
    world = World.single
    release = world.release(world.grant(1))
    world.pass(5)
    assert_instance_of ReleaseUnconfirmedError, release.outcome
    world.engine.release_and_close(world.now)
    refute_predicate world.engine, :closed?
  end

  def test_close_ends_calls_that_wait_for_a_connection
    world = World.new
    ready = world.ready(100)
    call = world.acquire("k")
    world.engine.close(world.now)
    assert_instance_of ClosedError, ready.outcome
    assert_instance_of ClosedError, call.outcome
    assert_predicate world.engine, :closed?
    assert_nil world.timers.next
  end
end
