# frozen_string_literal: true

require "world"

# An error says what the client knows, and leaves out the causes that it can rule out.
class MessagesTest < Minitest::Test
  include Ticketing

  TOKEN = "a token that no message shows"
  OVERRUN = "ended before the work did, so another client may have held the key"
  SENT_NOTHING = "the server accepted the connection but sent nothing; use ticketings:// if the server has " \
                 "TLS, or else check the port, and any proxy or service mesh that waits for the client's " \
                 "first byte; if this address is a proxy, the server behind it may be down"
  STILL_CONNECTING = "the wait ended while the connection was still being made, so wait longer if the " \
                     "server is far away"

  # Returns an error's message, as another process would see it.
  def text(error) = Marshal.load(Marshal.dump(error)).message

  def single(**changes) = World.new(World.settings(**changes))

  def cluster(**changes)
    World.new(World.settings((1..3).map { "127.0.0.1:#{_1}" }, fingerprint: World::FINGERPRINT, **changes))
  end

  def connect(world) = world.connections.each { |each| each.connected(each.epoch, world.now) }

  def greet(world, bytes) = connect(world).each { |connection| world.feed(connection, bytes) }

  def failure(world) = text(world.ready(1).tap { world.pass(1) }.outcome)

  def refusal(world, hello)
    greet(world, "#{hello}\0")
    failure(world).tap do |message|
      assert_equal message.sub("127.0.0.1:5225", "the server"), world.connections.first.failure
    end
  end

  def test_a_single_server_refuses_the_handshake
    assert_equal "the server needs a token, and none was given; put it in the URL, as in " \
                 "ticketing://TOKEN@HOST", refusal(single, Server.hello)
    assert_equal "127.0.0.1:5225 refused the token; check that it is this server's client token",
                 refusal(single(token: TOKEN), Server.hello)
  end

  def test_a_cluster_refuses_the_handshake
    assert_equal "the cluster needs a token, and none was given, or it has a different fingerprint; " \
                 "use the cluster's complete URL", refusal(cluster, Server.hello(1, 0))
    assert_equal "the cluster refused the token, or has a different fingerprint; check both",
                 refusal(cluster(token: TOKEN), Server.hello(1, 0))
  end

  def test_silence_replaces_an_older_failure_and_is_reported_once_for_all_nodes
    world = cluster
    world.connections.each { |connection| world.cut(connection) }
    connect(world.tap { world.pass(0.125) })
    assert_equal "no server could be reached: 127.0.0.1:3, 127.0.0.1:1, 127.0.0.1:2: #{SENT_NOTHING}",
                 failure(world)
  end

  def test_silence_during_a_first_attempt_may_be_a_slow_network
    [0, 1].each do |failed_count|
      world = single
      world.connections.first(failed_count).each { |connection| world.cut(connection) }
      connect(world)
      assert_equal "no server could be reached: 127.0.0.1:5225: #{SENT_NOTHING}; #{STILL_CONNECTING}",
                   failure(world)
    end
  end

  def test_lease_ended_without_details_names_every_cause
    assert_equal "the lease #{OVERRUN}; if the work needs more time, ask for a longer lease or hold; " \
                 "if a long hold ended early, a renewal failed or an operator freed it, " \
                 "so look for the key in the server's log", text(LeaseEndedError.new)
  end

  def test_lease_ended_names_the_keys_of_a_set_once
    keys = ["a;", 'b"']
    shown = '"a;", "b\""'
    [[nil, false], [60, false], [60, true]].each do |hold_max, was_lost|
      error = LeaseEndedError.of(keys, Settings.check_terms(5, 30, 0, hold_max), was_lost: was_lost)
      cause = text(error)[/ #{OVERRUN}s #{Regexp.escape(shown)}; (.+)/, 1]
      assert_equal "the lock on #{shown} (fencing token 7) #{OVERRUN}; #{cause}", error.message_about(keys, 7)
    end
  end

  def test_only_a_server_that_closes_after_a_wait_has_sent_nothing
    { 0.5 => false, 5 => true }.each do |wait, has_hint|
      world = single
      connection = connect(world).first
      world.pass(wait)
      world.cut(connection)
      assert_equal has_hint, connection.failure == SENT_NOTHING
    end
  end

  def other_mode(world, hello)
    greet(world, hello)
    world.pass(0.125)
    connect(world)
    failure(world).sub(/\Ano server could be reached: 127.0.0.1:\d+: /, "")
  end

  def test_the_other_mode_is_named_even_while_the_next_attempt_awaits_its_hello
    assert_equal "the server is a node of a cluster; use the cluster's URL, with all its nodes and its " \
                 "fingerprint", other_mode(single, Server.hello(1, 0))
    assert_equal "the server is a single server; use its address alone, without a fingerprint",
                 other_mode(cluster, Server.hello)
  end

  # Returns the error of a broker whose connections are refused. It opens no socket. While an attempt is
  # under way, the error describes that attempt instead, so this waits for a pause between two attempts.
  def refused(environment)
    stubbing(Socket, :new, ->(*) { raise Errno::ECONNREFUSED }) do
      Ticketing.from_env(environment) do |broker|
        messages = (1..100).lazy.map { assert_raises(NotConnectedError) { broker.ready(0.2) }.message }
        messages.grep_v(/still being/).first
      end
    end
  end

  def test_a_refused_connection_says_if_its_address_is_the_default
    assert_equal "no server could be reached: 127.0.0.1:5225: nothing is listening on this address, which " \
                 "is the default because no URL was given; set TICKETING_URL to your server's URL",
                 refused({})
    assert_includes refused({ "TICKETING_URL" => "ticketing://127.0.0.1:5225" }), "Connection refused"
    assert_includes refused({ "TICKETING_ADDRESSES" => "127.0.0.1:5225" }), "Connection refused"
  end

  def invalid(wait: 5, lease: 30, budget: 0, hold_max: nil, wait_max: nil)
    text(assert_raises(InvalidInputError) { Settings.check_terms(wait, lease, budget, hold_max, wait_max) })
  end

  def test_a_time_that_is_not_a_number
    %i[wait lease budget hold_max wait_max].each do |name|
      assert_equal "#{name} must be a number of seconds, not String", invalid(name => "30")
    end
    assert_equal "lease must be a number of seconds, not nil", invalid(lease: nil)
    assert_equal "an acquire needs wait or wait_max; pass one of them, in seconds", invalid(wait: nil)
  end
end
