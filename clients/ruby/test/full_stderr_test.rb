# frozen_string_literal: true

require "rbconfig"
require "scripted"

# Tests the warning about an outage in programs that can't write to standard error.
class FullStderrTest < Minitest::Test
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

  def test_a_full_pipe_delays_only_the_warning
    nil until @writer.write_nonblock("." * 4096, exception: false) == :wait_writable
    grant_after_an_outage
    assert_equal "7\n", line_from(@program)
    assert_includes line_from(@reader), "ticketing: still waiting"
  end

  def test_a_handler_gets_the_warning_if_standard_error_is_closed
    grant_after_an_outage("$stderr.close; def Warning.warn(text, **) = print(text)")
    assert_includes Array.new(2) { line_from(@program) }.join, "ticketing: still waiting"
  end
end
