# frozen_string_literal: true

require "world"

# Tests of connections in virtual time.
class ConnectionTest < Minitest::Test
  include Ticketing

  def test_two_connections_for_a_single_address
    world = World.new
    assert_equal 2, world.connects.size
    world.up
    world.cut(world.connections[0])
    world.acquire("a")
    assert_same world.connections[1], world.one[0]
  end

  def test_back_off
    world = World.new
    connection = world.connections[0]
    [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 3.2].each { |longest| assert_pause longest, pause(world, connection) }
  end

  # Cuts the connection and returns how long the connection pauses.
  def pause(world, connection)
    world.cut(connection)
    began = world.now
    world.pass_to_next until connection.phase == :connecting
    world.now - began
  end

  def assert_pause(longest, pause)
    assert_in_delta longest * 0.75, pause, (longest * 0.25) + 0.001
  end

  def test_clients_do_not_reconnect_together
    pauses = Array.new(20) do
      world = World.new
      pause(world, world.connections[0])
    end
    assert_operator pauses.uniq.size, :>, 10
  end

  def test_back_off_starts_again_after_a_long_session_only
    { 0.9 => 0.4, 1.0 => 0.1 }.each do |lasted, longest|
      world = World.new
      connection = world.connections[0]
      2.times do
        pause(world, connection)
      end
      world.up(connection)
      world.pass(lasted)
      assert_pause longest, pause(world, connection)
    end
  end

  def test_a_leader_is_connected_without_a_long_pause
    %w[M L].each do |op|
      world = World.cluster
      leader = world.connections[2]
      5.times { pause(world, leader) }
      world.cut(leader) # The pause is 1.6 to 3.2 s.
      world.pass(0.04)
      world.acquire("k")
      connection, request = world.one
      epoch = leader.epoch
      world.reply(connection, op, request.request_id, leader.slot)
      world.pass(0.05)
      assert_equal epoch, leader.epoch
      world.pass(0.02)
      assert_equal epoch + 1, leader.epoch
      assert_pause 3.2, pause(world, leader)
    end
  end

  def test_connecting_and_the_handshake_have_time_limits
    world = World.new
    one, other = world.connections
    other.connected(other.epoch, world.now)
    world.pass(5)
    assert_equal [one], world.disconnects
    world.pass(5)
    assert_includes world.disconnects, other
  end

  def test_an_invalid_handshake_ends_the_connection
    ["HTTP/1.1 400 Bad Request\r\n\r\n", Server.hello(1, 0), Server.hello(0, 0),
     "#{Server.hello}\2"].each do |data|
      world = World.new
      connection = world.connections[0]
      connection.connected(connection.epoch, world.now)
      world.feed(connection, data)
      assert_equal [connection], world.disconnects
      world.pass(0.1)
      assert_equal 2, world.connects.count(connection)
    end
  end

  def test_an_invalid_reply_loses_only_sent_requests
    world = World.single
    sent = world.acquire("sent")
    connection, = world.one
    world.acquire("elsewhere")
    world.acquire("queued")
    world.reply(connection, "A", 9, 1)
    assert_equal [connection], world.disconnects
    assert_nil sent.outcome
    assert_equal [["elsewhere"], ["queued"], World::WITHDRAWAL_KEYS].sort,
                 world.sent.map { |_, request| request.keys }.sort
  end

  def test_requests_that_the_socket_did_not_accept_are_retried
    size = Wire.acquire_frame(1, 10, 30, ["k0"]).bytesize
    { 0 => 2, 1 => 2, size - 1 => 2, size => 1, (2 * size) - 1 => 1, 2 * size => 0 }.each do |untaken, lost|
      world = World.single
      world.cut(world.connections[1])
      2.times { |number| world.acquire("k#{number}") }
      connection = world.connections[0]
      assert_equal 2 * size, connection.output(connection.epoch, world.now).bytesize
      connection.lost(connection.epoch, "reset", world.now, untaken)
      world.up(world.connections[1].tap { world.pass(0.1) })
      assert_equal({ "A" => 2 - lost, "R" => lost }.reject { |_, count| count.zero? },
                   world.sent.map { |_, request| request.op }.tally, "#{untaken} bytes untaken")
    end
  end

  def test_events_of_earlier_connections_are_ignored
    world = World.single
    connection = world.connections[0]
    old = connection.epoch
    world.cut(connection)
    world.pass(0.1)
    connection.received(old, "garbage".b, world.now)
    connection.lost(old, "again", world.now)
    assert_empty connection.output(old, world.now)
    world.up(connection)
  end

  def test_a_connection_that_is_full_and_silent_is_closed
    world = World.single
    world.cut(world.connections[1])
    world.pass(10)
    Limits::OUTSTANDING_MAX.times { world.release }
    world.sent
    world.pass(2.49)
    assert_empty world.disconnects - [world.connections[1]]
    world.pass(0.02)
    assert_includes world.disconnects, world.connections[0]
  end

  def test_follows_the_leader
    world = World.cluster
    world.acquire("k")
    connection, request = world.one
    leader = (connection.slot + 1) % 3
    world.reply(connection, "M", request.request_id, leader)
    world.pass(0.01)
    3.times { world.acquire("more") }
    assert_equal [leader], world.sent.map { |at, _| at.slot }.uniq
    world.reply(world.connections[0], "L", 0, 2)
    world.acquire("k")
    assert_equal 2, world.one[0].slot
    world.reply(world.connections[0], "L", 0, 255)
    world.acquire("k")
    assert_equal 2, world.one[0].slot # It took the last request.
  end

  def test_a_lost_leader_is_forgotten
    world = World.cluster
    world.reply(world.connections[0], "L", 0, 1)
    world.cut(world.connections[1])
    world.pass(0.1)
    world.up(world.connections[1])
    world.acquire("k")
    assert_equal 0, world.one[0].slot
  end

  def test_a_leader_that_refuses_as_a_non_leader_is_forgotten
    [3, 4].each do |code|
      world = World.cluster
      world.reply(world.connections[0], "L", 0, 1)
      world.acquire("k")
      connection, request = world.one
      world.reply(connection, "E", request.request_id, code)
      3.times { world.acquire("k") }
      answers = world.sent
      assert_equal([2, 2, 2], answers.map { |at, _| at.slot })
      # The same reply from another node does not change the leader.
      world.reply(world.connections[0], "L", 0, 1)
      other, answer = answers.find { |at, _| at.slot == 2 }
      world.reply(other, "E", answer.request_id, code)
      3.times { world.acquire("k") }
      assert_equal([1, 1, 1], world.sent.map { |at, _| at.slot })
    end
  end

  def test_an_unusable_leader_gets_no_requests
    world = World.cluster
    world.cut(world.connections[1])
    world.reply(world.connections[0], "L", 0, 1)
    world.acquire("k")
    refute_equal 1, world.one[0].slot
  end

  def test_timers_remove_cancelled_deadlines
    timers = Timers.new
    owner = Struct.new(:timer, :fired) { define_method(:expired) { |now| self.fired = now } }
    owners = Array.new(1000) { owner.new }
    owners.shuffle.each_with_index { |each, index| timers.set(each, index * 7 % 1000) }
    owners.each { |each| timers.set(each, 5.0) }
    assert_operator timers.instance_variable_get(:@entries).size, :<=, 2065
    timers.expire(4.9)
    assert_empty(owners.select(&:fired))
    timers.expire(5.0)
    assert(owners.all? { |each| each.fired == 5.0 })
    assert_nil timers.next
  end
end
