# frozen_string_literal: true

require "pp" # rubocop:disable Lint/RedundantRequireStatement
require "tmpdir"
require "ticketing/testing"
require_relative "support"

# The helper for the tests of users, with the real server and with programs that misbehave.
class TestingTest < Minitest::Test
  include Ticketing::TestHelper

  READY = "echo TICKETING_URL=ticketing://s3cr3t-0123456789-abcdef@127.0.0.1:1"
  RUBY_WITH_HELPER = [RbConfig.ruby, "-I", File.expand_path("../lib", __dir__), "-rticketing/testing",
                      "-e"].freeze

  # Notes the events of connections.
  class Events < Ticketing::Listener
    attr_reader :seen

    def initialize
      super
      @seen = Queue.new
    end

    def connected(address) = seen << address
  end

  def setup
    @directory = Dir.mktmpdir
  end

  def teardown
    FileUtils.remove_entry(@directory)
  end

  def test_the_same_lines_work_on_a_single_server
    assert_equal("single", ticketing_server.with_env { take_a_lock }.to_s)
  end

  def test_the_same_lines_work_on_a_cluster_with_tls
    assert_match(/\A\h{64}\z/, ticketing_server(nodes: 3, tls: true).with_env { take_a_lock }.to_s)
    assert_match(/\Aticketings:/, ticketing_server.url)
  end

  def test_nothing_shows_the_token
    Ticketing::DevServer.start(tls: true) do |server|
      broker = server.broker(listener: events = Events.new)
      shown = broker.acquire("a", wait: 5, lease: 30) do |ticket|
        [server, broker, ticket, events.seen.pop].map { |one| [one.to_s, one.inspect, one.pretty_inspect] }
      end
      refute_includes shown.join, Ticketing::Url.parse(server.url).values.fetch(:token)
    end
  end

  def test_long_holds_are_allowed_if_asked_for
    hold = ->(broker) { broker.acquire("a", wait: 5, lease: 30, hold_max: 60).release }
    assert_raises(Ticketing::HoldRefusedError) { hold.call(ticketing_broker) }
    assert_raises(Ticketing::DevServerError) { ticketing_server(long_holds: true) }
    assert(Ticketing::DevServer.start(long_holds: true) { |server| hold.call(server.broker) })
  end

  def test_the_end_of_a_test_ends_its_brokers_and_its_server
    ticketing_broker.ready(Server::TIMEOUT)
    after_teardown
    assert_predicate status_of(ticketing_server), :success?
    assert_raises(Ticketing::ClosedError) { ticketing_broker.acquire("a", wait: 0, lease: 30) }
    assert_raises(Ticketing::DevServerError) { ticketing_server.broker }
  end

  def test_rspec_stops_the_server_after_each_example
    File.write(spec = File.join(@directory, "lock_spec.rb"), <<~RUBY)
      require "rspec/core"
      require "ticketing/testing"
      RSpec.configure { |config| config.include Ticketing::TestHelper, :locks }
      RSpec.configure { |config| config.expect_with(Module.new) && config.mock_with(:nothing) }
      brokers = []
      RSpec.describe("a group", :locks) { it("locks") { brokers << ticketing_broker } }
      RSpec.describe("an example") { it("locks", :locks) { brokers << ticketing_broker } }
      RSpec::Core::Runner.run([])
      brokers.each do |broker|
        broker.acquire("a", wait: 0, lease: 30)
      rescue Ticketing::ClosedError
        puts "closed"
      end
    RUBY
    library = File.expand_path("../lib", __dir__)
    output, = Open3.capture2e(RbConfig.ruby, "-I", library, spec, chdir: @directory)
    assert_match(/2 examples, 0 failures\s+closed\nclosed\n/, output)
  end

  def test_variables_change_only_within_with_env
    before = ENV.fetch("TICKETING_TLS", nil)
    ENV["TICKETING_TLS"] = "system"
    all = ENV.to_h
    server = ticketing_server(program: program("#{READY}; read _"))
    assert_equal([server.url, nil], server.with_env { ENV.values_at("TICKETING_URL", "TICKETING_TLS") })
    assert_raises(IOError) { server.with_env { raise IOError } }
    assert_equal all, ENV.to_h
  ensure
    ENV["TICKETING_TLS"] = before
  end

  def test_bad_options_are_named
    assert_match(/cannot run .*absent: No such file.*cargo/, failure_of(File.join(@directory, "absent")))
    assert_match(/1, 3 or 5/, assert_raises(ArgumentError) { ticketing_server(nodes: 2) }.message)
  end

  def test_a_program_that_fails
    assert_match(/exit 3\):\nno ports/, failure_of(program("echo no ports >&2; exit 3")))
    message = failure_of(program("echo $$ >&2; echo s3cr3t; exec sleep 60"))
    assert_includes message, "did not print TICKETING_URL="
    refute_includes message, "s3cr3t"
    assert_raises(Errno::ESRCH) { Process.kill(0, Integer(message.lines.last)) }
    with_limit(:START_SECONDS_MAX, 0.2) do
      assert_match(/not ready after 0.2 s/, failure_of(program("read _")))
    end
  end

  def test_output_never_blocks_the_server
    noise = "head -c 1000000 /dev/zero"
    script = "trap '' TERM; #{noise} >&2; #{READY}; #{noise}; #{noise} >&2; read _; exit 0"
    assert_predicate status_of(Ticketing::DevServer.start(program: program(script), &:itself)), :success?
  end

  def test_a_server_that_stays_is_killed
    server = ticketing_server(program: program("trap '' TERM; #{READY}; exec sleep 60"))
    with_limit(:STOP_SECONDS_MAX, 0.1) { server.close }
    assert_equal Signal.list["KILL"], status_of(server).termsig
  end

  def test_the_input_ends_with_a_killed_process_while_its_fork_lives
    File.mkfifo(ended = File.join(@directory, "ended"))
    code = "Ticketing::DevServer.start(program: ARGV[0]); fork { $stdin.read }; Process.kill(:KILL, $$)"
    path = program("#{READY}; read _; echo 1<>'#{ended}'")
    File.open(ended, "r+") do |news|
      IO.popen([*RUBY_WITH_HELPER, code, path], "w") { assert news.wait_readable(Server::TIMEOUT) }
    end
  end

  def test_a_server_outlives_its_object_its_thread_and_a_fork
    assert system(*RUBY_WITH_HELPER, <<~RUBY)
      url = Thread.new { Ticketing::DevServer.start.url }.value
      GC.start
      Ticketing::DevServer.start do |second|
        Process.wait(fork || exit)
        [url, second.url].each do |one|
          Ticketing.from_url(one) { |broker| broker.acquire("a", wait: 0, lease: 30).release }
        end
      end
    RUBY
  end

  private

  def take_a_lock
    Ticketing.from_env do |broker|
      broker.acquire("order-1234", wait: 5, lease: 30) do |ticket|
        assert_predicate ticket.token, :positive?
        ticket.domain
      end
    end
  end

  # Writes a stand-in for the server.
  def program(script)
    path = File.join(@directory, "my server")
    File.write(path, "#!/bin/sh\n#{script}\n", perm: 0o755)
    path
  end

  def failure_of(program)
    assert_raises(Ticketing::DevServerError) { Ticketing::DevServer.start(program: program) }.message
  end

  # Of a process that must have ended.
  def status_of(server)
    waiter = server.instance_variable_get(:@process).instance_variable_get(:@waiter)
    refute_predicate waiter, :alive?
    waiter.value
  end

  def with_limit(name, seconds)
    before = replace_limit(name, seconds)
    yield
  ensure
    replace_limit(name, before)
  end

  def replace_limit(name, seconds)
    Ticketing::DevProcess.send(:remove_const, name).tap { Ticketing::DevProcess.const_set(name, seconds) }
  end
end
