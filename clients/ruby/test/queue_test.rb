# frozen_string_literal: true

require "world"

# Calls keep their order and their place, and locks are given back after an outage.
class QueueTest < Minitest::Test
  include Ticketing

  # Returns first and now of the hints.
  def times(world)
    world.hints.map { |_, hint| [hint.token, hint.keys[0].unpack1("xQ>")] }
  end

  # Answers NotActive to everything, and returns the times of the attempts.
  def refuse_for(world, seconds)
    Array.new(seconds * 8) do
      attempts = world.sent.each { |connection, request| world.reply(connection, "E", request.request_id, 3) }
      attempts.map { world.now }.tap { world.pass(0.125) }
    end.flatten
  end

  def test_calls_stay_on_one_connection_until_it_does_not_serve
    world = World.cluster
    [0, 1, 2, 0].each do |slot|
      calls = %w[a b c].map { |key| world.acquire(key) }
      sent = world.sent
      assert_equal([slot] * 3, sent.map { |connection, _| connection.slot })
      sent.each { |connection, request| world.reply(connection, "E", request.request_id, 4) }
      calls.each { |call| call.abandon(world.now) }
    end
  end

  def test_calls_that_wait_for_a_connection_go_in_the_order_in_which_they_began
    world = World.single
    world.acquire("first")
    connection, request = world.one
    world.reply(connection, "E", request.request_id, 3)
    world.connections.each { |each| world.cut(each) }
    world.pass(0.005)
    world.acquire("second") # The first call still pauses.
    world.pass(0.1)
    world.up(world.connections[0]).acquire("new")
    assert_equal(%w[first second new], world.sent.flat_map { |_, sent| sent.keys })
  end

  def test_a_request_that_is_sent_again_has_a_hint_with_its_place
    world = World.cluster
    %w[a b c].each { |key| world.acquire(key) }
    world.sent.each { |connection, request| world.reply(connection, "M", request.request_id, 2) }
    assert_empty world.hints
    world.pass(0.25)
    again = world.sent.map { |connection, request| [connection, request.request_id] }
    assert_equal(again, world.hints.map { |connection, hint| [connection, hint.request_id + 1] })
    assert_equal Array.new(3) { |tie| [1_000_000_000 + tie, 1_000_250_000] }, times(world)
  end

  def test_a_place_is_never_later_than_its_hint
    world = World.single
    %w[a b].each { |key| world.acquire(key) }
    world.cut(world.sent[0][0])
    world.sent.each { |connection, withdrawal| world.reply(connection, "R", withdrawal.request_id) }
    world.sent
    assert_equal([1, 0], times(world).map { |first, now| now - first })
  end

  def test_an_immediate_try_has_no_hint
    world = World.single
    world.acquire("k", wait: 0)
    assert_operator refuse_for(world, 1).size, :>, 1
    assert_empty world.hints
  end

  def test_the_answer_to_a_hint_is_ignored
    [["E", 1], ["R", 0], ["N", 0], ["M", 2], ["I", 0]].each do |op, value|
      world = World.cluster
      older = world.acquire("older")
      connection, acquire = world.one
      world.pass(1)
      world.reply(connection, "R", world.one[1].request_id) # The probe.
      world.acquire("noted")
      world.reply(connection, "M", world.one[1].request_id, 0)
      world.pass(0.5)
      world.one
      world.reply(connection, op, world.hints[0][1].request_id, value)
      world.reply(connection, "A", acquire.request_id, 7)
      assert_equal 1001 + 30, older.outcome.valid_before
      world.acquire("next")
      assert_same connection, world.one[0]
    end
  end

  def test_a_release_goes_on_once_a_second_for_ten_minutes_without_an_event
    world = World.single(listener: Listener.new)
    call = world.release
    assert_equal((1006...1600).to_a, refuse_for(world, 610).select { |at| at > 1005 })
    assert_instance_of ReleaseUnconfirmedError, call.outcome
    assert_equal 1, world.callbacks.events.map(&:first).count(:released)
  end

  def test_a_release_is_carried_out_after_an_outage
    %w[R N].each do |answer|
      world = World.new
      world.release
      world.pass(8)
      connection, request = world.up.one
      assert_equal 41, request.token
      world.reply(connection, answer, request.request_id)
      assert_empty refuse_for(world, 5)
    end
  end

  def test_a_new_release_replaces_the_one_that_goes_on
    world = World.new
    grant = world.grant
    world.release(grant)
    world.pass(8)
    call = world.release(grant)
    connection, request = world.up.one
    world.reply(connection, "R", request.request_id)
    assert_equal true, call.outcome
  end

  def test_a_withdrawal_that_goes_on_does_not_send_its_acquire_again
    world = World.single
    call = world.acquire("k", wait: 1)
    world.cut(world.one[0])
    refuse_for(world, 7)
    assert_instance_of IndeterminateError, call.outcome
    connection, request = world.one
    assert_equal World::WITHDRAWAL_KEYS, request.keys
    world.reply(connection, "R", request.request_id)
    assert_empty refuse_for(world, 5)
  end

  def test_releases_that_go_on_are_limited_and_do_not_delay_closing
    world = World.new
    (Limits::BACKGROUND_RETRY_COUNT_MAX + 10).times { world.release }
    world.pass(8)
    assert_equal Limits::BACKGROUND_RETRY_COUNT_MAX, world.up.sent.size
    world.engine.close(world.now)
    assert_predicate world.engine, :closed?
    assert_nil world.timers.next
  end
end
