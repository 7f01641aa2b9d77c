# frozen_string_literal: true

require "world"

# A connection that has gone silent is replaced, and one that serves is not.
class LivenessTest < Minitest::Test
  include Ticketing

  def test_all_silent_connections_are_closed_after_two_and_a_half_seconds
    world = World.single
    call = world.release
    world.one
    world.pass(2.49)
    assert_empty world.disconnects
    world.pass(0.02)
    assert_equal world.connections, world.disconnects
    world.pass(0.1)
    connection, request = world.up.one
    world.reply(connection, "R", request.request_id)
    assert_equal true, call.outcome
  end

  def test_silence_counts_from_the_last_byte_while_a_probe_is_unanswered
    [0.5, 2.25].each do |delay| # Before the suspicion, and during it.
      world = World.single
      world.acquire("k", wait_max: 3600)
      world.one
      world.pass(1)
      connection, = world.one
      world.pass(delay)
      world.feed(connection, "R")
      world.pass(2.49)
      assert_empty world.disconnects
      world.pass(0.02)
      assert_equal world.connections, world.disconnects
    end
  end

  def test_a_release_returns_to_a_leader_whose_socket_was_full
    world = World.cluster
    leader = world.connections.first
    world.release
    world.pass(2) # The first attempt is never written.
    follower, request = world.one
    refute_same leader, follower

    world.reply(follower, "M", request.request_id, 0)
    world.pass(0.1)
    assert_same leader, world.one.first
  end

  def test_a_client_that_was_stopped_reads_before_it_closes
    world = World.single
    world.acquire("k", wait: 60)
    world.one
    world.pass(1)
    connection, probe = world.one
    world.now += 7
    world.pass(0.4)
    world.reply(connection, "R", probe.request_id)
    world.pass(1)
    assert_empty world.disconnects
  end

  def test_a_server_that_has_refused_a_withdrawal_is_suspected_too
    world = World.single
    connection = world.refuse_withdrawal
    world.release
    world.one
    world.pass(2.51)
    assert_includes world.disconnects, connection
  end

  def test_a_connection_that_cannot_send_its_probe_is_closed
    world = World.single
    world.acquire("k", wait: 60)
    connection, = world.one
    world.pass(6.49)
    assert_empty world.disconnects
    world.pass(0.02)
    assert_equal [connection], world.disconnects
  end

  def test_a_wait_that_ends_on_a_silent_connection_says_so
    world = World.single
    call = world.acquire("k", wait: 2)
    world.one
    world.pass(1)
    world.one
    world.pass(2.7)
    connection, withdrawal = world.up.one
    world.reply(connection, "R", withdrawal.request_id)
    assert_instance_of NotConnectedError, call.outcome
    assert_includes call.outcome.message, "the connection to 127.0.0.1:5225 went silent"
  end

  def test_a_frozen_leader_is_left_half_a_second_after_the_election
    world = World.cluster
    frozen, leader, = world.connections
    call = world.acquire("k", wait: 0)
    world.one
    world.reply(leader, "L", 0, 1)
    assert_same frozen, world.one[0] # The probe.
    world.pass(0.5)
    assert_equal [frozen], world.disconnects
    world.reply(leader, "R", world.one[1].request_id)
    world.reply(leader, "A", world.one[1].request_id, 7)
    assert_equal 7, call.outcome.token
  end

  def test_a_stale_announcement_closes_nothing_and_ends_no_probes
    world = World.cluster
    serving, stale, third = world.connections
    world.acquire("k")
    world.one
    world.reply(third, "L", 0, 1) # It names another node.
    assert_empty world.sent
    2.times { world.reply(stale, "L", 0, 1) }
    world.reply(serving, "M", world.one[1].request_id, 0)
    world.pass(1)
    assert_empty world.disconnects
    assert_equal World::WITHDRAWAL_KEYS, world.one[1].keys
  end
end
