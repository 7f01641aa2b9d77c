# frozen_string_literal: true

module Ticketing
  # Closes the copies of the connections that a forked child gets. Otherwise the server would not see the end
  # of the parent while the child lives.
  # @api private
  module Fork
    # The keys are the sockets of all connections, and the inputs of test servers.
    SOCKETS = ObjectSpace::WeakMap.new

    # Sends nothing, not even under TLS.
    def self.close_copies
      SOCKETS.each_key { |socket| Transport.finish(socket, :close) }
    end

    # Ruby calls it for every fork but that of Process.daemon.
    def _fork
      super.tap { |pid| Fork.close_copies if pid.zero? }
    end

    def daemon(*)
      super.tap { Fork.close_copies }
    end

    Process.singleton_class.prepend(self) if Process.respond_to?(:_fork) # Since Ruby 3.1.
  end
end
