# frozen_string_literal: true

require "rbconfig"
require "scripted"
require "ticketing/testing"

# Tests the broker's warnings in programs that can't write to standard error.
class FullStderrTest < Minitest::Test
  include Ticketing::TestHelper

  LIBRARY = File.expand_path("../lib", __dir__)
  # Warns at the first refusal, and prints the token once the warning is either written or waiting.
  PROGRAM = <<~RUBY
    timing = Ticketing::TIMING.dup
    timing.outage = 0
    timing.probe = timing.silence = timing.release_attempt = 60
    broker = Ticketing.open(ARGV[0], timing: timing.freeze)
    broker.ready(60)
    $stdin.gets
    ticket = broker.acquire("k", wait_max: 3600, lease: 200)
    sleep(0.01) until Thread.list.select { |thread| thread.name == "ticketing warning" }.all?(&:stop?)
    puts ticket.token
    $stdin.gets
  RUBY

  # Runs `cause`, waits until its warning is either written or waiting, and then takes another lock.
  CALLBACK_PROGRAM = <<~RUBY
    $stdout.sync = true
    def callbacks = Thread.list.find { |thread| thread.name == "ticketing callbacks" }
    def lock(broker, lease = 200, &work) = broker.acquire("k", wait: 60, lease: lease, &work)

    broker = Ticketing.from_url(ARGV[0])
    %<cause>s
    sleep(0.01) until callbacks&.stop?
    puts lock(broker).token
    $stdin.gets
  RUBY
  FAIL = "(ticket = lock(broker, 1)).on_lease_end { raise '!' * %d }"
  COLLECT = "Thread.new { lock(broker) && nil }.join; (GC.start; sleep(0.05)) until callbacks"
  HANDLER = "def Warning.warn(*, **) = super"
  # More than a pipe holds.
  LONG_MESSAGE_BYTES = 2_000_000

  def setup
    @script = Script.new
    @reader, @writer = IO.pipe
  end

  def teardown
    Process.kill(:KILL, @program.pid) if @program
    [@program, @reader, @writer, @script].compact.each(&:close)
  end

  def grant_after_an_outage(prelude = "")
    code = "$stdout.sync = true; #{prelude}; #{PROGRAM}"
    command = [RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", code, @script.address]
    @program = IO.popen(command, "r+", err: @writer)
    2.times { @script.accept }
    @program.puts

    2.times { @script.answer("E", Ticketing::Wire::NOT_ACTIVE) }
    @script.answer("A", 7)
  end

  def line_from(pipe) = Timeout.timeout(Server::TIMEOUT) { pipe.gets }

  def fill_pipe
    nil until @writer.write_nonblock("." * 4096, exception: false) == :wait_writable
  end

  def assert_only_the_warning_waits(cause, warning)
    code = format(CALLBACK_PROGRAM, cause: cause)
    command = [RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", code, ticketing_server.url]
    @program = IO.popen(command, "r+", err: @writer)

    assert_match(/\A\d+\n/, line_from(@program))
    assert_includes line_from(@reader), warning
  end

  def test_a_full_pipe_delays_only_the_warning_about_a_callback
    fill_pipe
    assert_only_the_warning_waits(format(FAIL, 1), "ticketing: a callback failed")
  end

  def test_a_full_pipe_delays_only_the_warning_about_a_collected_ticket
    fill_pipe
    assert_only_the_warning_waits(COLLECT, "was garbage-collected")
  end

  def test_a_full_pipe_delays_only_the_block_that_has_lost_its_lock
    fill_pipe
    assert_only_the_warning_waits(<<~RUBY, "ticketing: the lock on")
      late = Thread.new { lock(broker, 1) { |ticket| ticket.on_lease_end {}; sleep(1.1); raise } rescue nil }
      sleep(0.01) until callbacks
      sleep(0.5)
    RUBY
  end

  def test_a_full_pipe_delays_only_a_warning_that_goes_through_a_handler
    fill_pipe
    assert_only_the_warning_waits("#{HANDLER}; #{COLLECT}", "was garbage-collected")
  end

  def test_an_override_of_kernel_warn_gets_the_warning
    override = 'module Kernel; def warn(text, **) = $stderr.puts("captured " + text); end'
    assert_only_the_warning_waits("#{override}; #{format(FAIL, 1)}", "captured ticketing: a callback failed")
  end

  def test_a_warning_that_fills_the_pipe_stops_no_other_thread
    assert_only_the_warning_waits(format(FAIL, LONG_MESSAGE_BYTES), "ticketing: a callback failed")
  end

  def test_a_full_pipe_delays_only_the_warning
    fill_pipe
    grant_after_an_outage
    assert_equal "7\n", line_from(@program)
    assert_includes line_from(@reader), "ticketing: still waiting"
  end

  def test_a_handler_gets_the_warning_if_standard_error_is_closed
    grant_after_an_outage("$stderr.close; def Warning.warn(text, **) = print(text)")
    assert_includes Array.new(2) { line_from(@program) }.join, "ticketing: still waiting"
  end
end
