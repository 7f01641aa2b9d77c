# frozen_string_literal: true

require_relative "ticketing/version"
require_relative "ticketing/errors"
require_relative "ticketing/limits"
require_relative "ticketing/clocks"
require_relative "ticketing/reasons"
require_relative "ticketing/wire"
require_relative "ticketing/request"
require_relative "ticketing/session"
require_relative "ticketing/timers"
require_relative "ticketing/authorities"
require_relative "ticketing/settings"
require_relative "ticketing/text"
require_relative "ticketing/token_file"
require_relative "ticketing/target"
require_relative "ticketing/url"
require_relative "ticketing/environment"
require_relative "ticketing/listener"
require_relative "ticketing/callbacks"
require_relative "ticketing/call"
require_relative "ticketing/acquire_call"
require_relative "ticketing/release_call"
require_relative "ticketing/release"
require_relative "ticketing/grant"
require_relative "ticketing/restart"
require_relative "ticketing/hold"
require_relative "ticketing/withdrawal"
require_relative "ticketing/leftover"
require_relative "ticketing/ready_call"
require_relative "ticketing/probe"
require_relative "ticketing/silence"
require_relative "ticketing/outbox"
require_relative "ticketing/link"
require_relative "ticketing/router"
require_relative "ticketing/engine"
require_relative "ticketing/connection"
require_relative "ticketing/dialer"
require_relative "ticketing/fork"
require_relative "ticketing/farewell"
require_relative "ticketing/watchdog"
require_relative "ticketing/worker"
require_relative "ticketing/ticket"
require_relative "ticketing/broker"

# Client for the Ticketing lock server: fair distributed locks with leases and fencing tokens.
#
# Times are in seconds. Every error is a {Ticketing::Error}. Its subclass says what is known about
# the lock. After {Ticketing::IndeterminateError}, the server may have granted the lock: do not
# enter the critical section.
module Ticketing
  # Calls {Broker.open}.
  def self.open(addresses, **settings, &block)
    Broker.open(addresses, **settings, &block)
  end

  # Calls {Broker.from_url}.
  def self.from_url(url, **settings, &block)
    Broker.from_url(url, **settings, &block)
  end

  # Calls {Broker.from_env}.
  def self.from_env(environment = ENV, **settings, &block)
    Broker.from_env(environment, **settings, &block)
  end
end
