# frozen_string_literal: true

require "scripted"
require "world"

# No caller hangs or is misled, whatever happens to the broker's thread or to the clocks.
class BoundsTest < Minitest::Test
  include Ticketing

  HASTY = Script::QUICK.dup.tap do |timing|
    timing.answer_grace = timing.release_window = timing.close_drain = 0.1
    timing.caller_margin = 0.3
  end.freeze

  def outcome(&call)
    Thread.new do
      call.call
    rescue Error => e
      e
    end
  end

  def test_calls_end_while_the_thread_is_stuck
    script = Script.new
    broker = Broker.new(script.address, timing: HASTY)
    2.times { script.accept }
    held = outcome { broker.acquire("held", wait: 5, lease: 30) }
    script.answer("A", 41)
    sent = outcome { broker.acquire("sent", wait: 1, lease: 30) }
    peer, request = script.next
    gate = Thread::Queue.new
    held.value.backend.post(->(*) { gate.pop })
    calls = [sent, outcome { broker.acquire("unsent", wait: 1, lease: 30) }, outcome { held.value.release },
             outcome { broker.ready(0) }]
    assert_equal([IndeterminateError, NotConnectedError, ReleaseUnconfirmedError, NotConnectedError],
                 calls.map { |call| call.join(Server::TIMEOUT).value.class })
    peer.reply("A", request.request_id, 42)
    gate << true
    assert_equal ["sent"], Enumerator.produce { peer.next }.find { |release| release.token == 42 }.keys
    held.value.backend.post(->(*) { gate.pop })
    assert outcome { broker.close }.join(Server::TIMEOUT)
    gate.close
    broker.close
    script.close
  end

  def test_a_huge_limit_does_not_end_the_wait
    waiter = Thread.new { Ticketing.const_get(:Call).new.wait(1e11, 0) }
    assert_nil waiter.join(0.1)
    waiter.kill
  end

  def test_a_pause_of_the_whole_process_leaves_the_backend_time_to_answer
    IO.popen([RbConfig.ruby, "-I#{__dir__}/../lib", "-rticketing", "-e", <<~RUBY]) do |program|
      call = Ticketing.const_get(:Call).new
      Thread.new do
        Thread.pass until Thread.main.stop?
        Process.kill(:STOP, Process.pid)
        sleep(0.05)
        call.end_with(41)
      end
      print call.wait(1, 1)
    RUBY
      Process.wait(program.pid, Process::WUNTRACED)
      sleep(2.1)
      Process.kill(:CONT, program.pid)
      assert_equal "41", program.read
    end
  end

  def granted(world, suspension: 0, budget: 0)
    call = world.acquire("k", lease: 30, budget: budget)
    connection, request = world.one
    world.lead += suspension
    world.reply(connection, "A", request.request_id, 7)
    call.outcome
  end

  def test_a_suspension_moves_the_end_of_the_lease_earlier_and_never_later
    world = World.single
    world.lead += 100 # Before the request.
    grant = granted(world)
    { 0.03125 => 1030, 6.96875 => 1023, -60 => 1023, 61 => 1022 }.each do |gained, expected|
      world.lead += gained
      assert_equal expected, grant.valid_before
    end
  end

  def test_a_suspension_before_the_grant_counts_against_the_budget
    assert_instance_of InsufficientLeaseError, granted(World.single, suspension: 25, budget: 10)
  end

  def test_the_end_of_the_lease_is_reported_within_a_second_of_a_suspension
    world = World.single
    ended = []
    granted(world).on_lease_end(-> { ended << world.now }, world.now)
    world.pass(3.5)
    world.lead += 40
    world.pass(60)
    assert_equal [1004], ended
  end

  def test_the_thread_that_watches_a_lease_after_closing_notices_a_suspension_within_a_second
    world = World.single
    lease_end = LeaseEnd.new(world.context, granted(world))
    lease_end.add(-> {})
    2.times { assert_equal 1, lease_end.seconds_to_sleep }

    world.lead += 40

    assert_nil lease_end.seconds_to_sleep
  end

  def test_a_collected_ticket_warns_only_while_the_program_may_rely_on_it
    world = World.single
    released = world.grant.tap { |grant| world.release(grant) }
    ended = world.grant
    assert_silent { released.collected(world.now) }
    world.pass(31)
    assert_silent { ended.collected(world.now) }
    assert_output(nil, /garbage-collected/) { world.grant.collected(world.now) }
  end
end
