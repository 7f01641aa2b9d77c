# frozen_string_literal: true

require "rbconfig"
require "scripted"

# Tests programs that end without closing their broker.
class ExitTest < Minitest::Test
  LIBRARY = File.expand_path("../lib", __dir__)
  CLEANUP = <<~RUBY
    $VERBOSE = nil # Hides the warning that the block has outlasted its lease.
    inside = Thread::Queue.new
    Thread.new do
      broker.acquire("k", wait: 5, lease: 1) do |ticket|
        ticket.on_lease_end { nil }
        inside << true
        sleep
      ensure
        broker.acquire("cleanup", wait: 5, lease: 30) { nil }
      end
    end
    inside.pop
  RUBY

  def setup
    @script = Script.new
  end

  def teardown
    Process.kill(:KILL, @program.pid) unless @program.closed?
    @script.close
  end

  def start(code)
    @program = IO.popen([RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", code, @script.address])
  end

  # Starts a program that has a broker.
  def start_with_broker(code)
    start("broker = Ticketing.open(ARGV[0].sub('127.0.0.1', 'localhost')); #{code}")
    2.times { @script.accept }
  end

  def assert_end
    assert_equal "", Timeout.timeout(Server::TIMEOUT) { @program.read }
    @program.close
  end

  def test_locks_are_released_at_the_end_of_the_program
    start_with_broker("2.times.map { |n| broker.acquire(n.to_s, wait: 5, lease: 30) }.first.abandon")
    [41, 42].each { |token| @script.answer("A", token) }
    assert_equal([41, 42], Array.new(2) { @script.answer("R").token }.sort)
    assert_end
  end

  # After the first Ractor, ObjectSpace.each_object only finds shareable objects.
  def test_locks_are_released_although_a_ractor_has_existed
    start_with_broker(<<~RUBY)
      Warning[:experimental] = false
      Ractor.new {}
      $ticket = broker.acquire("k", wait: 5, lease: 30)
    RUBY
    @script.answer("A", 41)
    assert_equal 41, @script.answer("R").token
    assert_end
  end

  def test_the_broker_works_until_the_threads_of_the_program_have_ended
    start_with_broker(CLEANUP)
    @script.answer("A", 41)
    peer, cleanup = @script.next
    @script.peers.delete(@script.peers.find { |other| !other.equal?(peer) }).socket.close
    # The probe comes a second later. Meanwhile, the client reconnects in vain, and the first lease ends.
    @script.answer("R")
    peer.reply("A", cleanup.request_id, 42)
    assert_equal([42, 41], Array.new(2) { @script.answer("R").token })
    assert_end
  end

  def test_a_program_ends_although_it_masked_interrupts_when_it_opened_the_broker
    start("Thread.handle_interrupt(Object => :never) { Ticketing.open(ARGV[0]).ready(0) rescue nil }")
    assert_end
  end
end
