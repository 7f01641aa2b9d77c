# frozen_string_literal: true

require "frameworks/program"
require "ticketing/testing"

# Sidekiq interrupts jobs that still run when it must end, and starts them again later.
class SidekiqTest < Minitest::Test
  include Ticketing::TestHelper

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

  README = File.read(File.expand_path("../../README.md", __dir__), encoding: "UTF-8")
  # The README's job, three times for customer 1 and then once for customer 2.
  INVOICES = <<~RUBY.freeze
    require "ticketing"
    LOCKS = Ticketing.from_env
    $stdout.sync = true

    def bill(customer, _token) = puts("billed customer \#{customer}")
    #{README[/^class InvoiceJob.*?^end$/m]}

    Sidekiq.configure_server do |config|
      config.on(:startup) { [1, 1, 1, 2].each { |customer| InvoiceJob.perform_async(customer) } }
    end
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

  def test_the_readmes_job_is_rescheduled_without_blocking_other_customers
    with_redis do |directory, socket|
      File.write("#{directory}/program.rb", INVOICES)
      environment = { "TICKETING_URL" => ticketing_server.url, "REDIS_URL" => "unix://#{socket}" }

      ticketing_broker.acquire("customer-1", wait: 5, lease: 250) do
        Program.run("sidekiq", "-r", "./program.rb", "-c", "1", "-t", "1",
                    directory: directory, environment: environment) do |sidekiq|
          refute_includes sidekiq.wait_for(/billed customer 2/), "billed customer 1"
        end
      end

      scheduled, = Open3.capture2("redis-cli", "-s", socket, "zrange", "schedule", "0", "-1")
      assert_equal([[1]] * 3, scheduled.lines.map { |job| JSON.parse(job)["args"] })
    end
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
