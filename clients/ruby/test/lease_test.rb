# frozen_string_literal: true

require "world"

# Tests in virtual time of how long a holder may rely on its lock.
class LeaseTest < Minitest::Test
  include Ticketing

  def setup
    @world = World.single
    @world.cut(@world.connections[1])
    @connection = @world.connections[0]
  end

  # Takes the next request, which must be a probe, and answers it.
  def answer_probe(op)
    _, request = @world.one
    assert_equal ["R", World::WITHDRAWAL_KEYS, request.request_id], [request.op, request.keys, request.token]
    @world.reply(@connection, op, request.request_id)
  end

  # Sends an acquire, and a release half a second later, whose answer comes first. Returns how much later than
  # the acquire the lease begins.
  def gained(op, value = 0)
    acquired_at = @world.now
    call = @world.acquire("k")
    _, acquire = @world.one
    @world.pass(0.5)
    @world.release
    _, release = @world.one
    @world.pass(0.25)
    @world.reply(@connection, op, release.request_id, value)
    @world.reply(@connection, "A", acquire.request_id, 1)
    (call.outcome.valid_before - 30 - acquired_at).round(3)
  end

  def confirm_a_withdrawal
    call = @world.acquire("k")
    _, acquire = @world.one
    call.abandon(@world.now)
    _, withdrawal = @world.one
    @world.reply(@connection, "T", acquire.request_id)
    @world.reply(@connection, "R", withdrawal.request_id)
  end

  def test_a_later_answer_proves_that_the_lock_was_not_granted
    confirm_a_withdrawal
    assert_equal 0.5, gained("R")
    assert_equal 0.5, gained("N")
    assert_equal 0, gained("E", 6)
  end

  def test_answers_prove_nothing_without_a_confirmed_withdrawal
    assert_equal 0, gained("R")
  end

  def test_a_probe_each_second_while_a_call_waits
    call = @world.acquire("k", wait: 20)
    _, acquire = @world.one
    @world.pass(0.99)
    assert_empty @world.sent
    @world.pass(0.01)
    3.times do
      answer_probe("R")
      @world.pass(0.99)
      assert_empty @world.sent
      @world.pass(0.01)
    end
    @world.reply(@connection, "A", acquire.request_id, 1)
    assert_in_delta @world.now - 1 + 30, call.outcome.valid_before
  end

  def test_no_probe_before_the_last_one_is_answered_or_after_a_refusal
    @world.acquire("k", wait: 20)
    @world.sent
    @world.pass(1)
    probe = @world.one[1].request_id
    @world.pass(2.4)
    assert_empty @world.sent
    @world.reply(@connection, "N", probe)
    @world.pass(3)
    assert_empty @world.sent
  end

  def test_a_node_that_does_not_lead_is_probed_again
    world = World.cluster
    world.acquire("k", wait: 20)
    world.sent
    [["M", 1], ["I", 0], ["E", 3], ["E", 4], ["R", 0]].each do |op, value|
      world.pass(1)
      connection, probe = world.one
      assert_equal probe.request_id, probe.token
      world.reply(connection, op, probe.request_id, value)
    end
  end

  # Passes the time until the connection is closed, 2.5 s after the first unanswered question.
  def wait_for_the_end_of_silence(asked_after = 1)
    @world.pass(1)
    @world.one # The probe.
    @world.pass(0.25)
    @world.up(@world.connections[1])
    @world.pass(asked_after + 1.24)
    assert_empty @world.disconnects
    @world.pass(0.02)
    assert_equal [@connection], @world.disconnects
  end

  def test_an_acquire_on_a_silent_connection_continues_over_another_one
    call = @world.acquire("k", wait: 20)
    @world.sent
    wait_for_the_end_of_silence
    other, withdrawal = @world.one
    @world.reply(other, "R", withdrawal.request_id)
    _, acquire = @world.one
    assert_equal [["k"], 17], [acquire.keys, acquire.wait]
    @world.reply(other, "A", acquire.request_id, 1)
    assert_equal 1, call.outcome.token
  end

  def test_a_silent_connection_with_cancelled_acquires_only_is_closed
    call = @world.acquire("k", wait: 20)
    @world.sent
    call.abandon(@world.now)
    @world.sent
    wait_for_the_end_of_silence(0)
  end

  def test_a_connection_with_other_answers_than_that_of_the_probe_stays_open
    @world.acquire("k", wait: 20)
    @world.sent
    @world.pass(1)
    @world.sent
    @world.release
    _, release = @world.one
    @world.pass(1)
    @world.reply(@connection, "R", release.request_id)
    10.times do
      @world.pass(1)
      @world.keep_alive(@connection)
    end
    refute_includes @world.disconnects, @connection
  end

  def test_no_probe_while_other_answers_prove_the_same
    confirm_a_withdrawal
    @world.acquire("k", wait: 20)
    @world.sent
    5.times do
      @world.pass(0.5)
      @world.release
      _, release = @world.one
      @world.reply(@connection, "R", release.request_id)
    end
  end

  def test_no_timer_remains_when_all_acquires_are_answered
    world = World.single
    world.acquire("k")
    connection, acquire = world.one
    world.reply(connection, "T", acquire.request_id)
    world.pass(1)
    assert_nil world.timers.next
  end
end
