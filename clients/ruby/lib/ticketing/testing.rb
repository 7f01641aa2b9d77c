# frozen_string_literal: true

require_relative "../ticketing"
require_relative "testing/dev_process"
require_relative "testing/dev_server"

module Ticketing
  # Gives each test of Minitest or RSpec a real server of its own. The server starts when the test first
  # asks for it, and stops after the test.
  #
  # @example
  #   class SeatTest < Minitest::Test
  #     include Ticketing::TestHelper
  #   end
  #
  #   RSpec.configure { |config| config.include Ticketing::TestHelper }
  module TestHelper
    # @api private
    def self.included(base)
      super
      is_rspec = defined?(::RSpec::Core::Hooks) && base.is_a?(::RSpec::Core::Hooks)
      base.after { close_ticketing_server } if is_rspec
    end

    # The test's server. The first call starts it, with the options of {DevServer.start}.
    # @return [DevServer]
    def ticketing_server(**options)
      @ticketing_options = options unless @ticketing_server
      @ticketing_server ||= DevServer.start(**options)
      return @ticketing_server if options.empty? || options == @ticketing_options

      raise DevServerError, "the test's server is already running with different options; " \
                            "pass them in the first call to ticketing_server, before ticketing_broker"
    end

    # Returns this test's broker, which connects to {#ticketing_server} and is closed after the test.
    # @return [Broker]
    def ticketing_broker
      @ticketing_broker ||= ticketing_server.broker
    end

    # Minitest's hook that runs after each test.
    # @api private
    def after_teardown
      close_ticketing_server
    ensure
      super
    end

    private

    def close_ticketing_server
      @ticketing_server&.close
    end
  end
end
