# frozen_string_literal: true

require "open3"
require "rbconfig"
require "support"
require "ticketing/testing"

# Runs the README's retry loop with work that takes a second lock.
class ReadmeTest < Minitest::Test
  include Ticketing::TestHelper

  LIBRARY = File.expand_path("../lib", __dir__)
  README = File.read(File.expand_path("../README.md", __dir__), encoding: "UTF-8")
  LOOP = README[/<!-- run: retry\.rb.*?```ruby\n(.*?)```/m, 1]
  WORK = 'puts "charged"; broker.acquire("second", wait: 0, lease: 30) { puts "shipped" }'
  FAIL_ONCE = <<~RUBY
    Ticketing::Broker.prepend(Module.new do
      def acquire(...)
        return super if @has_failed

        @has_failed = true
        raise Ticketing::BusyError
      end
    end)
  RUBY

  def test_the_loop_retries_a_failed_acquire_and_runs_its_work_once
    program = FAIL_ONCE + LOOP.sub(/puts "holding.*/, WORK)
    command = [RbConfig.ruby, "-I", LIBRARY, "-r", "ticketing", "-e", program]
    output, errors, status = ticketing_broker.acquire("second", wait: 5, lease: 250) do
      Open3.capture3({ "TICKETING_URL" => ticketing_server.url }, *command)
    end

    assert_equal "charged\n", output
    assert_match(/at capacity.*"second".*Ticketing::TimeoutError/m, errors)
    refute_predicate status, :success?
  end
end
