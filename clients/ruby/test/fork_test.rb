# frozen_string_literal: true

require "rbconfig"
require "scripted"
require "ticketing/testing"

# A broker works in a forked child, over connections of its own. The parent's locks stay the parent's.
class ForkTest < Minitest::Test
  include Ticketing::TestHelper

  LIBRARY = File.expand_path("../lib", __dir__)
  # The parent is a separate process, so that the child runs its exit handlers and finalizers.
  PRELUDE = <<~RUBY
    require "ticketing"

    # Prints the loss of a connection, which no test expects.
    class Losses < Ticketing::Listener
      def disconnected(_address, reason) = (puts reason unless reason == "the broker is closed")
    end

    $stdout.sync = true
    BROKER = Ticketing.from_url(ARGV[0], listener: Losses.new).freeze
    def take(key, **terms, &work) = BROKER.acquire(key, **{ wait: 15, lease: 250, **terms }, &work)
    def in_child(&work) = Process.wait2(fork(&work)).last.then { |status| puts status unless status.success? }

    def outcome
      yield
    rescue Ticketing::Error => e
      e.class.name.delete_prefix("Ticketing::")
    end
  RUBY
  # Opens NAMED, and goes on when it is inside a look-up that takes $seconds. If $fork_wait is set, a fork
  # waits that long at most.
  SLOW_LOOK_UP = <<~RUBY
    BROKER.close
    $VERBOSE = nil
    Ticketing::Limits::FORK_WAIT_SECONDS_MAX = $fork_wait if $fork_wait
    parent = Process.pid
    began = Thread::Queue.new
    $under_way = []
    look_up = Addrinfo.method(:getaddrinfo)
    Addrinfo.define_singleton_method(:getaddrinfo) do |*arguments|
      if Process.pid == parent
        began << $under_way.push(true)
        sleep($seconds)
        $under_way.pop
      end
      look_up.call(*arguments)
    end
    NAMED = Ticketing.from_url(ARGV[0].sub("127.0.0.1", "localhost"))
    def report = puts($under_way.empty?, NAMED.acquire("k", wait: 15, lease: 30).release)
    began.pop
  RUBY
  # The child lives until its input ends.
  ENDS_OF_PARENT = [
    "fork { $stdin.read }; Process.kill(:KILL, Process.pid)",
    "Process.daemon(true, true); $stdin.read"
  ].freeze

  # Runs a program against a real server, and compares the words that it and its children print.
  def assert_prints(expected, code, **options)
    command = [RbConfig.ruby, "-w", "-I", LIBRARY, "-e", PRELUDE, "-e", code, ticketing_server(**options).url]
    program = IO.popen([*command, { err: %i[child out], pgroup: true }])
    said = Timeout.timeout(3 * Server::TIMEOUT) { program.read }
    assert_equal expected, said.split.join(" ")
  ensure
    Process.kill(:KILL, -program.pid) if program && !said
    program&.close
  end

  def test_the_child_has_its_own_locks_and_leaves_those_of_the_parent
    expected = "true TimeoutError ClosedError ClosedError ClosedError TimeoutError true true"
    [{}, { tls: true }].each do |options|
      assert_prints(expected, <<~RUBY, **options)
        ticket = take("parent")
        in_child do
          puts take("child").release, outcome { take("parent", wait: 0) }
          puts outcome { ticket.release }, outcome { ticket.abandon }, outcome { ticket.on_lease_end { nil } }
          $kept = take("kept") # The child's exit releases it.
        end
        puts outcome { take("parent", wait: 0) }, take("kept").release, ticket.release
      RUBY
      ticketing_server.close
      @ticketing_server = nil
    end
  end

  def test_a_child_that_leaves_the_parents_block_releases_nothing
    assert_prints("TimeoutError TimeoutError true", <<~RUBY)
      child = nil
      take("k") do |ticket|
        child = fork or next
        Process.wait(child)
        puts outcome { take("k", wait: 0) }, ticket.release
      end
      puts(outcome { take("k", wait: 0) }) unless child
    RUBY
  end

  def test_a_fork_while_other_threads_are_inside_calls
    assert_prints("#{"1 " * 5}true [true] true", <<~RUBY, long_holds: true)
      held = take("held", lease: 30, hold_max: 600)
      waiter = Thread.new { take("held", wait: 60).release }
      results = Thread::Queue.new
      done = false
      busy = Array.new(4) { Thread.new { results << take("shared").release until done } }
      5.times do
        results << results.pop
        in_child do
          Array.new(4) { Thread.new { take("shared") { nil } } }.each(&:join)
          puts(Thread.list.count { |thread| thread.name == "ticketing" })
        end
      end
      done = true
      busy.each(&:join)
      p held.release, Array.new(results.size) { results.pop }.uniq, waiter.value
    RUBY
  end

  def test_the_child_renews_its_own_hold_and_not_that_of_a_dead_parent
    assert_prints("true true", <<~RUBY, long_holds: true)
      $parents = take("parent", lease: 3, hold_max: 600)
      fork do
        own = take("child", lease: 9, hold_max: 600)
        first_end = own.valid_before
        puts take("parent").release
        sleep(0.01) until own.valid_before > first_end || own.remaining <= 0
        puts own.valid_before > first_end
      end
      exit!
    RUBY
  end

  def test_closing_affects_its_own_process_and_later_forks
    assert_prints("ClosedError ClosedError true ClosedError", <<~RUBY)
      in_child { BROKER.close; puts(outcome { take("k") }) }
      in_child { BROKER.ready(15); BROKER.close; puts(outcome { take("k") }) }
      puts take("k").release
      BROKER.close
      in_child { puts(outcome { take("k") }) }
    RUBY
  end

  def test_the_first_call_in_a_grandchild_a_signal_handler_a_daemon_and_a_fork_without_hooks
    assert_prints("true true true true true", <<~RUBY)
      BROKER.ready(15)
      in_child { puts take("k").release; in_child { puts take("k").release } }
      in_child { trap(:USR1) { puts take("k").release }; Process.kill(:USR1, Process.pid) }
      unhooked = Process.method(:_fork).super_method.call
      unhooked.zero? ? exit!(puts(take("k").release).nil?) : Process.wait(unhooked)
      Process.daemon(true, true)
      puts take("k").release
    RUBY
  end

  def test_a_fork_waits_for_a_look_up
    ["in_child { report }", "Process.daemon(true, true); report",
     "trap(:USR1) { in_child { report } }; Process.kill(:USR1, Process.pid)"].each do |code|
      assert_prints("true true", "$seconds = 0.3; $fork_wait = 20; #{SLOW_LOOK_UP}#{code}")
    end
  end

  # From 3.4 on, Ruby itself would wait for the rest of the look-up, and stop every thread meanwhile.
  def test_a_fork_gives_up_on_a_slow_look_up_only_before_ruby34
    waits = Gem::Version.new(RUBY_VERSION) >= "3.4"
    assert_prints("#{waits} true", "$seconds = #{waits ? 3 : 50}; #{SLOW_LOOK_UP}in_child { report }; exit!")
  end

  # A file that another thread is loading stays half loaded in a fork.
  def test_the_threads_of_a_broker_load_nothing
    code = "loaded = $LOADED_FEATURES.dup; broker = Ticketing.from_url(ARGV[0]); " \
           "broker.acquire('k', wait: 15, lease: 30).release; p $LOADED_FEATURES - loaded"
    url = ticketing_server(tls: true).url.sub("127.0.0.1", "localhost")
    assert_equal "[]\n", IO.popen([RbConfig.ruby, "-I", LIBRARY, "-rticketing", "-e", code, url], &:read)
  end

  def test_the_server_sees_the_end_of_the_parent_while_the_child_lives
    ENDS_OF_PARENT.each do |code|
      script = Script.new
      code = "Ticketing.open(ARGV[0]).acquire('k', wait: 5, lease: 30); #{code}"
      program = IO.popen([RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", code, script.address], "w")
      2.times { script.accept }
      script.answer("A", 41)
      assert(script.peers.all?(&:closed?))
    ensure
      program&.close
      script&.close
    end
  end
end
