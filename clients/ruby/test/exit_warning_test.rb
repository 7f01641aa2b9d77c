# frozen_string_literal: true

require "rbconfig"
require "scripted"

# Tests the warnings of programs that end right after the cause.
class ExitWarningTest < Minitest::Test
  LIBRARY = File.expand_path("../lib", __dir__)
  PRELUDE = <<~RUBY
    timing = Ticketing::TIMING.dup
    timing.outage = 0
    timing.probe = timing.silence = timing.release_attempt = 60
    broker = Ticketing.open(ARGV[0], timing: timing.freeze)
    broker.ready(60)
    $stdin.gets
  RUBY
  # Lets the program end first. The longer limit for the exit allows for a busy machine.
  SLOW_HANDLER = <<~RUBY.freeze
    def Warning.warn(text, **) = sleep(0.3) && $stderr.write(text)
    Ticketing::Limits.send(:remove_const, :EXIT_WARNING_SECONDS_MAX) rescue nil
    Ticketing::Limits::EXIT_WARNING_SECONDS_MAX = #{10 * Server::TIMEOUT}
  RUBY
  WARN = 'Ticketing::Callbacks.new(nil, nil).warn_in_turn("pending")'

  def setup
    @script = Script.new
    @reader, @writer = IO.pipe
  end

  def teardown
    Process.kill(:KILL, @program.pid) unless @program.closed?
    [@program, @reader, @writer, @script].each(&:close)
  end

  # Runs a program until it has ended, and returns its standard error. The block plays the server.
  def errors_of(code)
    command = [RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", PRELUDE + code, @script.address]
    @program = IO.popen(command, "r+", err: @writer)
    @writer.close
    2.times { @script.accept }
    @program.puts
    yield if block_given?

    Timeout.timeout(Server::TIMEOUT) { @program.read }
    @program.close
    assert_predicate Process.last_status, :success?
    @reader.read
  end

  def grant_and_release
    @script.answer("A", 7)
    @script.answer("R")
  end

  def test_a_warning_in_an_exit_handler_after_an_earlier_warning
    assert_equal "pending\n" * 2, errors_of("#{SLOW_HANDLER}; at_exit { #{WARN} }; #{WARN}")
  end

  def test_an_outage_during_a_long_wait
    errors = errors_of("#{SLOW_HANDLER}; broker.acquire('k', wait_max: 60, lease: 200) { nil }") do
      @script.answer("E", Ticketing::Wire::NOT_ACTIVE)
      grant_and_release
    end
    assert_includes errors, "ticketing: still waiting"
  end

  def test_a_collected_ticket
    errors = errors_of(<<~RUBY) { grant_and_release }
      #{SLOW_HANDLER}
      tickets = ObjectSpace::WeakMap.new
      Thread.new { tickets[broker.acquire("k", wait: 60, lease: 200)] = true }.join
      GC.start until tickets.size.zero?
    RUBY
    assert_includes errors, "was garbage-collected"
  end

  def test_a_failed_callback
    errors = errors_of(<<~RUBY) { grant_and_release }
      #{SLOW_HANDLER}
      called = Thread::Queue.new
      (ticket = broker.acquire("k", wait: 60, lease: 2)).on_lease_end { (called << Thread.current) && raise }
      thread = called.pop
      Thread.pass until thread.stop?
    RUBY
    assert_includes errors, "ticketing: a callback failed"
  end

  def test_a_forked_child_does_not_wait_for_the_warning_of_its_parent
    assert_equal "pending\n", errors_of("#{SLOW_HANDLER}; #{WARN}; Process.wait(fork { nil })")
  end

  def test_a_full_pipe_stops_neither_the_broker_nor_the_exit
    nil until @writer.write_nonblock("." * 4096, exception: false) == :wait_writable
    errors = errors_of("#{WARN}; ticket = broker.acquire('k', wait: 60, lease: 200)") { grant_and_release }
    refute_includes errors, "pending"
  end

  def test_a_handler_that_never_returns_does_not_stop_the_exit
    assert_empty errors_of("def Warning.warn(*, **) = sleep; #{WARN}")
  end
end
