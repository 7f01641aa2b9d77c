# frozen_string_literal: true

require "frameworks/program"

# Sidekiq interrupts jobs that still run when it must end, and starts them again later.
class SidekiqTest < Minitest::Test
  PROGRAM = <<~RUBY
    require "ticketing"
    BROKER = Ticketing.open(ENV.fetch("LOCKS"))

    class Report
      include Sidekiq::Worker

      def perform
        BROKER.acquire("report", wait: 5, lease: 250) { sleep }
      end
    end

    Sidekiq.configure_server { |config| config.on(:startup) { Report.perform_async } }
  RUBY

  def test_an_interrupted_job_releases_its_lock
    locks = Granter.new(2)
    with_redis do |directory, socket|
      File.write("#{directory}/program.rb", PROGRAM)
      environment = { "LOCKS" => locks.address, "REDIS_URL" => "unix://#{socket}" }
      Program.run("sidekiq", "-r", "./program.rb", "-c", "1", "-t", "1",
                  directory: directory, environment: environment) do
        Timeout.timeout(Server::TIMEOUT) { locks.grants.pop }
      end
      waiting, = Open3.capture2("redis-cli", "-s", socket, "llen", "queue:default")
      assert_equal "1\n", waiting, "the job must wait for its next start"
    end
    locks.close
    assert_empty locks.held
  end

  private

  def with_redis
    Dir.mktmpdir do |directory|
      socket = "#{directory}/redis.sock"
      Program.run("redis-server", "--port", "0", "--unixsocket", socket, "--save", "",
                  directory: directory) do |redis|
        redis.wait_for(/ready to accept connections/)
        yield directory, socket
      end
    end
  end
end
