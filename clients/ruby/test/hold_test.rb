# frozen_string_literal: true

require "world"

# Long holds: the lease is renewed until the bound, and a lost hold never comes back.
class HoldTest < Minitest::Test
  include Ticketing

  def setup
    @world = World.cluster
  end

  # Answers the only request, which must be a renewal. Returns its connection.
  def answer(op, value = 0)
    connection, request = @world.one
    assert_equal ["G", 41, [" ", "k"]], [request.op, request.token, request.keys]
    @world.reply(connection, op, request.request_id, value)
    connection
  end

  def granted(hold_max = 100)
    call = @world.acquire("k", hold_max: hold_max)
    connection, request = @world.one
    @world.reply(connection, "A", request.request_id, 41)
    assert_nil call.outcome
    call
  end

  def held(hold_max = 100)
    granted(hold_max).tap { answer("G") }.outcome
  end

  def assert_stopped
    @world.pass(10)
    assert_empty @world.sent
  end

  def assert_released
    connection, release = @world.one
    assert_equal ["R", 41], [release.op, release.token]
    @world.reply(connection, "R", release.request_id)
    assert_stopped
    assert_empty @world.context.pending.grants
  end

  def test_a_bad_bound_is_refused
    [0, 29, 30.5, (30 * 86_400) + 1, Float::NAN, Float::INFINITY, "60", false].each do |hold_max|
      error = assert_raises(InvalidInputError) { Settings.check_terms(5, 30, 0, hold_max) }
      assert_includes error.message, "hold_max"
    end
  end

  def test_the_lease_is_renewed_until_the_bound
    hold = held(55)
    [1040, 1050, 1055].each do |ends_at|
      @world.pass(10)
      answer("G")
      assert_equal ends_at, hold.valid_before
    end
    assert_stopped
  end

  def test_a_failed_first_renewal_releases_the_lock
    { "E" => HoldRefusedError, "N" => InsufficientLeaseError }.each do |op, error|
      call = granted
      answer(op, 1)
      assert_instance_of error, call.outcome
      assert_released
    end
  end

  def test_a_later_refusal_is_tried_again_at_another_node
    hold = held
    @world.pass(10)
    refusing = answer("E", 1)
    @world.pass(0.5)
    refute_same refusing, answer("G")
    assert_equal 1040, hold.valid_before
  end

  def test_a_lost_hold_is_reported_at_once
    hold = held
    ends = []
    hold.on_lease_end(-> { ends << @world.now }, @world.now)
    @world.pass(10)
    answer("N")
    assert_stopped
    assert_equal [1010], ends
  end

  # Returns the end of a hold whose renewal is confirmed after these seconds of pause and suspension.
  def end_after_renewal(paused: 0, suspended: 0)
    hold = held
    @world.pass(10)
    connection, request = @world.one

    # Don't read the end before the reply, because a hold remembers an end that has passed.
    @world.now += paused
    @world.lead += suspended
    @world.reply(connection, "G", request.request_id)
    hold.valid_before
  end

  def test_a_confirmation_after_a_pause_revives_nothing
    assert_equal 1030, end_after_renewal(paused: 21)
    assert_stopped
  end

  def test_a_confirmation_after_a_suspension_revives_nothing
    assert_equal 1005, end_after_renewal(suspended: 25)
    assert_stopped
  end

  def test_a_pause_and_a_suspension_during_a_renewal_use_up_the_new_lease
    assert_equal 1035, end_after_renewal(paused: 1, suspended: 5)
  end

  def test_a_suspension_counts_for_the_lease_and_the_bound
    hold = held(50)
    @world.lead += 15
    assert_equal 1015, hold.valid_before
    @world.pass(10)
    answer("G")
    assert_equal 1035, hold.valid_before
    assert_stopped
  end

  def test_a_hold_that_a_suspension_has_ended_is_not_renewed
    held
    @world.lead += 25
    assert_stopped
  end

  def test_a_collected_ticket_ends_its_hold
    hold = held
    assert_output(nil, /garbage-collected/) { hold.collected(@world.now) }
    assert_released
  end
end
