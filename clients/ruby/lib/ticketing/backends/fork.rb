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

    # Names a thread of a broker, and marks it so that Puma does not warn of it before a fork.
    def self.label(thread, name)
      thread.name = name
      thread.thread_variable_set(:fork_safe, true)
      thread
    end

    # Ruby calls it for every fork but that of Process.daemon.
    def _fork
      ForkGuard.forking { super }.tap { |pid| Fork.close_copies if pid.zero? }
    end

    def daemon(*)
      ForkGuard.forking { super }.tap { Fork.close_copies }
    end

    Process.singleton_class.prepend(self) if Process.respond_to?(:_fork) # Since Ruby 3.1.
  end

  # The backend of a broker in the present process. A forked child inherits the parent's backend without its
  # threads, and leaves it alone: the child's first call starts a new one. Tickets stay with the backend that
  # granted them, so the child cannot release or renew the parent's locks.
  # @api private
  class BackendPerProcess
    # The block starts a backend.
    def initialize(&start)
      @start = start
      @backend = start.call
      @lock = Thread::Mutex.new # A fork unlocks it.
      @closed = false
    end

    def current
      replace_inherited unless @backend.own_process?
      @backend
    end

    # Closes the broker in this process, and in those that it forks later.
    def close
      @closed = true
      @backend.close
    end

    private

    # A thread does it, because a signal handler cannot take a mutex, and an interrupt must not divide it.
    def replace_inherited
      raise ClosedError if @closed || !Thread.main.alive?

      Thread.new do
        Thread.current.report_on_exception = false
        @lock.synchronize { @backend = @start.call unless @backend.own_process? }
        @backend.close if @closed # Another thread has closed the broker meanwhile.
      end.join
    rescue ThreadError, SystemCallError => e
      raise NotConnectedError, "no server could be reached: the broker cannot start in this fork: " \
                               "#{e.message}; check the limits of the process"
    end
  end
end
