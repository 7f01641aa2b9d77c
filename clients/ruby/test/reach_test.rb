# frozen_string_literal: true

require "scripted"
require "world"

# A server that can be reached is reached, and otherwise the error names the cause.
class ReachTest < Minitest::Test
  include Ticketing

  def cluster
    World.new(World.settings((1..3).map { |port| "127.0.0.1:#{port}" }, fingerprint: World::FINGERPRINT))
  end

  def test_addresses_in_any_order
    world = cluster
    world.connections.zip([0, 2, 1]) { |connection, slot| world.up(connection, slot: slot) }
    world.reply(world.connections[0], "L", 0, 2)
    world.acquire("k")
    assert_same world.connections[1], world.one[0]
  end

  def test_a_full_server_is_named_even_while_the_next_attempt_awaits_its_hello
    world = World.new
    world.connections.each do |connection|
      connection.connected(connection.epoch, world.now)
      world.feed(connection, Server.hello)
      world.cut(connection)
      world.pass(0.125)
      connection.connected(connection.epoch, world.now)
    end
    call = world.ready(1)
    world.pass(1)
    assert_match(/its connection limit or is stopping: check its log\z/, call.outcome.message)
  end

  def test_two_addresses_of_one_slot
    world = cluster
    first, second, = world.connections
    second.connected(second.epoch, world.now)
    world.feed(second, Server.hello(1, 0))
    world.up(first)
    world.feed(second, "\1")
    assert_equal %i[usable backoff], [first.phase, second.phase]
    assert_includes second.failure, "127.0.0.1:2 and 127.0.0.1:1 both have slot 0"
  end

  def test_a_server_that_does_not_speak_first
    [1, 10.01].each do |seconds|
      world = World.new
      world.connections.each { |connection| connection.connected(connection.epoch, world.now) }
      call = world.ready(seconds)
      world.pass(seconds)
      assert_includes call.outcome.message, "accepted the connection but sent nothing; use ticketings://"
    end
  end

  def test_a_slow_look_up_has_its_own_time_and_is_not_repeated
    world = World.new(resolves: false)
    first, second = world.connections
    call = world.ready(29)
    world.pass(29)
    assert_includes call.outcome.message, "is still being looked up"
    first.looked_up([nil], world.now)
    world.up(first).pass(2)
    assert_includes second.failure, "took more than 30 s"
    assert_equal [first, second], world.look_ups
    second.looked_up([nil], world.now)
    assert_predicate world.up(second).context.router, :any_usable?
  end

  # Yields an address that drops packets, because the backlog of its listener is full.
  def dropping
    Addrinfo.tcp("127.0.0.1", 0).listen(0) do |listener|
      listener.local_address.connect { yield listener.local_address }
    end
  end

  def test_sixteen_addresses_are_tried_and_each_has_five_seconds
    dropping do |silent|
      world = World.new(resolves: false)
      connection = world.connections[0]
      connection.looked_up([silent] * 20, world.now)
      dialer = Dialer.new(connection, world.timers, TIMING) { flunk }
      dialer.advance(world.now)
      counts = Array.new(36) { dialer.attempts.size.tap { world.pass(0.25) } }
      assert_equal [*1..16, 16, 16, 16, 16, *15.downto(0)], counts
      assert_includes connection.failure, "no connection within 5 s"
    end
  end

  def test_a_name_whose_first_address_drops_packets
    server = Granter.new(2)
    dropping do |silent|
      stubbing(Addrinfo, :getaddrinfo, [silent, Addrinfo.tcp(*server.address.split(":"))]) do
        Ticketing.open("localhost:1") do |broker|
          assert(broker.acquire("k", wait: 4, lease: 30) { true })
          sleep(0.01) until server.accepted_count == 2
        end
      end
    end
    server.close
  end
end
