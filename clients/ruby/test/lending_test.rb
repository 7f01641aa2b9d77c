# frozen_string_literal: true

require "scripted"
require "ticketing/testing"

# For tests of callers that write their own requests and read their own replies.
module Lending
  # No timer ends a loan.
  PATIENT = Script::QUICK.dup.tap do |timing|
    timing.errand = timing.loan = timing.recall = timing.probe = timing.silence = 3 * Server::TIMEOUT
  end.freeze

  def open_broker(address, **times)
    timing = PATIENT.dup.tap { |copy| times.each { |name, seconds| copy[name] = seconds } }
    @broker = Ticketing.open(address, timing: timing)
    @worker = @broker.instance_variable_get(:@worker)
    @links = @worker.instance_variable_get(:@engine).links
    Timeout.timeout(Server::TIMEOUT) { sleep(0.001) until @links.all?(&:usable?) }
  end

  def loan
    @worker.instance_variable_get(:@lender).loan
  end

  # Gives the worker single jobs until it lends its connection.
  def await_loan
    Timeout.timeout(Server::TIMEOUT) do
      loop do
        done = Thread::Queue.new
        @worker.post(->(engine, _now) { done << engine.router.choose }) # As a request does.
        done.pop
        sleep(0.001) until @worker.instance_variable_get(:@thread).stop?
        break if loan
      end
    end
    loan
  end

  def acquire(key = "k", **terms, &work)
    @broker.acquire(key, wait: 15, lease: 250, **terms, &work)
  end
end

# Interrupts such callers at every step, against a real server.
class InterruptedErrandTest < Minitest::Test
  include Lending
  include Ticketing::TestHelper

  LIBRARY = File.expand_path("../lib/ticketing/", __dir__)
  # Ruby handles interrupts when a method or block returns.
  RETURNS = %i[c_return return b_return].freeze

  def start(**times)
    open_broker(ticketing_server.url.delete_prefix("ticketing://"), **times)
    acquire.release
  end

  def teardown
    @broker.close
  end

  def test_a_caller_that_is_alone_does_without_the_thread
    start
    first = await_loan
    tickets = [acquire, @broker.acquire_set(%w[a b], wait: 0, lease: 30)]
    assert_operator tickets[0].token, :<, tickets[1].token
    assert_equal [true, true], tickets.map(&:release)
    assert_same first, loan
    assert_equal [true, true], tickets.map(&:release)
  end

  def test_an_interrupt_leaves_no_lock_and_the_connection_open
    start
    epochs = @links.map(&:epoch)
    at_every_step(RETURNS, -> { raise Ticketing::CancelledError }) { acquire { nil } }
    assert_equal [epochs, true], [@links.map(&:epoch), @links.all?(&:usable?)]
  end

  def test_an_exception_at_any_line_leaves_no_lock
    start
    at_every_step([:line], -> { raise Ticketing::CancelledError }) { acquire { nil } }
  end

  def test_an_interrupt_that_looks_like_a_fault_of_the_socket_reaches_the_program
    start
    at_every_step(RETURNS, -> { raise Errno::ETIMEDOUT }, Errno::ETIMEDOUT) { acquire { nil } }
  end

  def test_an_interrupted_release_can_be_called_again
    start
    at_every_step(RETURNS, -> { raise Ticketing::CancelledError }, prepare: -> { acquire }) do |ticket|
      ticket.release
    rescue Ticketing::CancelledError
      assert_equal true, ticket.release
      raise
    end
  end

  def test_a_handler_can_wait_for_the_broker_at_any_step
    start(errand: 0.02, recall: 0.01)
    at_every_step(RETURNS, -> { acquire("other").release }, nil) do
      ticket = acquire
      assert_raises(Ticketing::TimeoutError) { Thread.new { try_quietly }.join }
      ticket.release
    end
  end

  def test_a_fork_does_not_use_the_loan
    start
    acquire do |ticket|
      await_loan
      Process.stub(:pid, Process.pid + 1) do
        assert_raises(Ticketing::ClosedError) { ticket.release }
        assert_raises(Ticketing::ClosedError) { acquire("other") }
      end
    end
  end

  def test_the_fibers_of_a_scheduler_leave_the_waiting_to_the_thread
    start
    first = await_loan
    Fiber.stub(:scheduler, Object.new) { acquire.release }
    refute_same first, loan
  end

  def test_callers_that_come_and_go_exclude_each_other
    start(errand: 0.001, loan: 0.005)
    tokens = []
    threads = Array.new(3) do |index|
      Thread.new do
        100.times do
          acquire { |ticket| tokens.push(ticket.token).tap { Thread.pass }.push(ticket.token) }
          sleep(0.001 * index)
        end
      end
    end
    threads.each(&:join)
    assert_equal [tokens.sort, 300], [tokens, tokens.uniq.size]
  end

  private

  def try_quietly
    Thread.current.report_on_exception = false
    acquire(wait: 0)
  end

  # Runs the block on a lent connection once for each of its steps, with the handler at that step.
  def at_every_step(events, handler, error = Ticketing::CancelledError, prepare: -> {}, &work)
    count = (0..).find do |step|
      argument = prepare.call
      await_loan
      was_reached, raised = at_step(events, step, handler) { work.call(argument) }
      assert_equal [error], [raised] if was_reached
      acquire.release # The lock is free.
      !was_reached
    end
    assert_operator count, :>, 20
  end

  def at_step(events, step, handler, &work)
    thread = Thread.current
    trace = TracePoint.new(*events) do |point|
      next unless Thread.current.equal?(thread) && point.path.start_with?(LIBRARY)
      next if caller_locations.any? { |location| location.label.end_with?("post") } # It has a mask.

      handler.call if (step -= 1) == -1
    end
    GC.disable # Ruby ignores exceptions in finalizers.
    trace.enable(&work)
    [step.negative?, nil]
  rescue Ticketing::CancelledError, Errno::ETIMEDOUT => e
    [true, e.class]
  ensure
    GC.enable
  end
end

# The engine goes on with an errand whose reply is not the usual one.
class UnusualErrandTest < Minitest::Test
  include Lending

  def start(**times)
    @script = Script.new
    accepting = Thread.new { 2.times { @script.accept } }
    open_broker(@script.address, close_drain: 0.01, **times)
    accepting.join
    call = in_thread { acquire.release }
    @script.answer("A", 1)
    @script.answer("R")
    call.join
    await_loan
  end

  def teardown
    @broker&.close
    @script&.close
  end

  def in_thread
    Thread.new do
      yield
    rescue Ticketing::Error => e
      e
    end
  end

  # Starts an acquire, and returns its thread, its connection and its request.
  def sent(**terms)
    [in_thread { acquire(**terms) }, *@script.next]
  end

  def assert_withdrawn(peer, request, over: peer)
    withdrawal = over.next
    assert_equal ["R", request.request_id, [Ticketing::Wire.withdrawal_key(peer.nonce)]],
                 [withdrawal.op, withdrawal.token, withdrawal.keys]
    over.reply("R", withdrawal.request_id)
    withdrawal
  end

  def test_a_refusal_ends_the_call_and_ids_go_on
    start
    call, peer, request = sent
    peer.reply("B", request.request_id)
    assert_instance_of Ticketing::BusyError, call.value
    assert_equal [3, 4], [request.request_id, sent.last.request_id]
  end

  def test_a_reply_in_two_parts
    start
    call, peer, request = sent
    reply = Server.reply("A", request.request_id, 7)
    peer.socket.write(reply[0, 11])
    Timeout.timeout(Server::TIMEOUT) { sleep(0.001) while loan }
    peer.socket.write(reply[11..])
    assert_equal 7, call.value.token
    call.value.abandon
  end

  def test_only_the_exact_confirmation_is_recognised
    grant = Server.reply("A", 3, 7)
    others = [grant.chop, grant + grant, Server.reply("A", 4, 7), Server.reply("A", 3, 0),
              Server.reply("S", 3, 7), grant.dup.tap { |bytes| bytes.setbyte(2, 8) }, ""]
    assert_equal([7, *others.map { nil }],
                 [grant, *others].map { |bytes| Ticketing::Wire.confirmation(bytes, "A".ord, 3) })
  end

  def test_a_lost_acquire_is_withdrawn_before_it_is_sent_again
    start
    call, peer, request = sent
    peer.socket.close
    other = (@script.peers - [peer]).first
    assert_withdrawn(peer, request, over: other)
    assert_predicate other.read, :note?
    other.reply("A", other.read.request_id, 7)
    assert_equal 7, call.value.token
    call.value.abandon
  end

  def test_nothing_is_sent_on_a_connection_that_has_ended_during_the_loan
    start
    socket = loan.connection.to_io
    ended, other = @script.peers.partition { |peer| peer.socket.remote_address.ip_port == port(socket) }
    ended.first.socket.close
    socket.wait_readable(Server::TIMEOUT)
    in_thread { acquire }
    assert_equal "A", other.first.read.op
  end

  def port(socket)
    socket.local_address.ip_port
  end

  def test_a_loan_that_is_not_used_ends
    start
    @worker.instance_variable_get(:@engine).timing.loan = 0.01
    @worker.post(->(*) {})
    @script.peers.each { |peer| peer.socket.close }
    assert(Array.new(2) { @script.accept }.all?)
  end

  def test_a_long_wait_gets_probes_and_its_lease_counts_from_the_sending
    start(errand: 0.01, probe: 0.2)
    call, peer, request = sent
    received_at = Ticketing::Clocks.monotonic
    probe = peer.next
    assert_equal [request.request_id + 1] * 2, [probe.request_id, probe.token]
    peer.reply("A", request.request_id, 7)
    assert_operator call.value.valid_before, :<=, received_at + 250
    call.value.abandon
  end

  def test_a_grant_below_the_budget_is_released
    start
    call, peer, request = sent(budget: 249.999)
    sleep(0.002)
    peer.reply("A", request.request_id, 7)
    assert_instance_of Ticketing::InsufficientLeaseError, call.value
    assert_equal 7, peer.next.token
  end

  def test_a_second_caller_waits_for_no_errand
    start
    first, peer, request = sent
    second, _, later = sent
    peer.reply("B", later.request_id)
    assert_instance_of Ticketing::BusyError, second.value
    peer.reply("T", request.request_id)
    assert_instance_of Ticketing::TimeoutError, first.join(Server::TIMEOUT).value
  end

  def test_raise_and_kill_withdraw_on_the_same_connection
    start
    [->(call) { call.raise(Ticketing::CancelledError) }, :kill.to_proc].each do |interrupt|
      call, peer, request = sent
      interrupt.call(call)
      assert_withdrawn(peer, request)
      peer.reply("T", request.request_id)
      await_loan
    end
  end

  def test_closing_ends_an_errand
    start(close_drain: Server::TIMEOUT)
    call, peer, request = sent
    closing = Thread.new { @broker.close }
    assert_withdrawn(peer, request)
    assert_instance_of Ticketing::IndeterminateError, call.join(Server::TIMEOUT).value
    closing.join
  end

  def test_an_errand_overtakes_no_earlier_release
    start
    call, peer, request = sent
    peer.reply("A", request.request_id, 7)
    ticket = call.value
    in_thread do
      ticket.abandon
      acquire
    end
    assert_equal %w[R A], [peer.next.op, peer.next.op]
  end
end
