# frozen_string_literal: true

require "frameworks/program"
require "ticketing/testing"

# Puma with two workers of four threads. The application opens its broker before Puma forks, and has no hook.
class PumaTest < Minitest::Test
  include Ticketing::TestHelper

  APPLICATION = <<~RUBY
    require "ticketing"
    LOCKS = Ticketing.from_env
    MASTERS = LOCKS.acquire("master", wait: 15, lease: 250)
    run(lambda do |_env|
      LOCKS.acquire("order", wait: 15, lease: 250) do |ticket|
        $kept ||= LOCKS.acquire("worker-\#{Process.pid}", wait: 15, lease: 250)
        [200, {}, ["\#{Process.pid} \#{ticket.token}"]]
      end
    end)
  RUBY
  CONFIGURATION = <<~RUBY
    workers 2
    threads 4, 4
    preload_app!

    # A worker of Puma 6 can hang if it closes this pipe during the write: https://github.com/puma/puma/issues/3677
    require "puma/server"
    Puma::Server.prepend(Module.new do
      def notify_safely(message)
        @notify&.write_nonblock(message)
      rescue IOError, SystemCallError
        nil
      end
    end)
  RUBY

  def test_workers_use_a_preloaded_broker_and_leave_the_lock_of_the_master
    with_puma do |puma, socket|
      refute_match(/WARNING/, puma.wait_for(/(Worker \d .*booted.*){2}/m))
      answers = answers_of_both(socket)
      tokens = answers.map { |_, token| Integer(token) }
      assert_equal tokens.uniq, tokens

      worker, = answers.first
      Process.kill(:TERM, Integer(worker))
      assert_free "worker-#{worker}"
      puma.wait_for(/Worker \d .*booted/)
      refute_includes answers_of_both(socket).map(&:first), worker
      assert_raises(Ticketing::TimeoutError) { ticketing_broker.acquire("master", wait: 0, lease: 30) }
    end
    assert_free "order"
  end

  private

  def assert_free(key)
    assert ticketing_broker.acquire(key, wait: Server::TIMEOUT, lease: 30).release
  end

  def with_puma
    Dir.mktmpdir do |directory|
      File.write("#{directory}/config.ru", APPLICATION)
      File.write("#{directory}/puma.rb", CONFIGURATION)
      socket = "#{directory}/puma.sock"
      environment = { "TICKETING_URL" => ticketing_server.url }
      Program.run("puma", "-C", "puma.rb", "-b", "unix://#{socket}",
                  directory: directory, environment: environment) { |puma| yield puma, socket }
    end
  end

  # Sends requests at once until both processes have answered. Returns the process and the token of each.
  def answers_of_both(socket)
    answers = []
    Timeout.timeout(Server::TIMEOUT) do
      while answers.uniq(&:first).size < 2
        answers += Array.new(16) { Thread.new { get(socket).split } }.map(&:value)
      end
    end
    answers
  end

  def get(path)
    UNIXSocket.open(path) do |socket|
      socket.write("GET / HTTP/1.0\r\n\r\n")
      socket.read.split("\r\n\r\n").last
    end
  end
end
