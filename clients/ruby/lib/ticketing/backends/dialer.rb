# frozen_string_literal: true

require "socket"

module Ticketing
  # Tries a host's IP addresses in order, without blocking, until one connects. Attempts overlap, so a slow
  # address doesn't hold up the next. Only the backend's thread uses this class.
  # @api private
  class Dialer
    # TCP keepalive: idle seconds before the first probe, seconds between probes, and how many may fail.
    KEEPALIVE = { TCP_KEEPIDLE: 20, TCP_KEEPINTVL: 5, TCP_KEEPCNT: 3 }
                .select { |option, _| Socket.const_defined?(option) }.freeze

    # A socket that is still connecting, with its deadline. It can be passed to IO.select.
    class Attempt
      attr_reader :to_io, :deadline

      def initialize(dialer, socket, deadline)
        @dialer = dialer
        @to_io = socket
        @deadline = deadline
      end

      def ready(now)
        @dialer.settle(self, now)
      end
    end

    attr_reader :attempts
    attr_accessor :timer

    # The block is called with the first socket that connects, and the current time. If every address fails,
    # the last failure is reported to `connection`.
    def initialize(connection, timers, timing, &connected)
      @timers = timers
      @timing = timing
      @connection = connection
      @epoch = connection.epoch
      @connected = connected

      @untried = connection.found.dup
      @attempts = []
      @timer = nil
      @next_at = nil
      @failure = "the host has no address"
    end

    # Starts to connect to the next address.
    def advance(now)
      nil until @untried.empty? || start(@untried.shift, now)
      @next_at = @untried.empty? ? Float::INFINITY : now + @timing.connect_stagger
      wait(now)
    end

    # Handles a socket that has connected or failed. Does nothing if the attempt is already closed, as when
    # the same IO.select reported another socket that connected.
    def settle(attempt, now)
      socket = @attempts.delete(attempt)&.to_io or return

      code = socket.getsockopt(:SOCKET, :ERROR).int
      if code.zero?
        close
        @connected.call(socket, now)
      else
        failed(socket, SystemCallError.new(nil, code))
        advance(now)
      end
    end

    # Closes the attempts that have timed out, and tries the next address if it is due.
    def expired(now)
      while @attempts.any? && @attempts.first.deadline <= now
        Transport.finish(@attempts.shift.to_io, :close)
        @failure = Reasons::NO_CONNECTION
      end

      now >= @next_at || @attempts.empty? ? advance(now) : wait(now)
    end

    # Ends all attempts.
    def close
      @timers.cancel(self)
      Transport.finish(@attempts.shift.to_io, :close) until @attempts.empty?
    end

    private

    # Starts connecting to one IP address. Returns false if the attempt failed immediately.
    def start(address, now)
      socket = Socket.new(address.afamily, :STREAM)
      Fork::SOCKETS[socket] = true

      socket.setsockopt(:SOCKET, :KEEPALIVE, true)
      KEEPALIVE.each { |option, value| socket.setsockopt(:TCP, option, value) }
      socket.setsockopt(:TCP, :NODELAY, true)

      socket.connect_nonblock(address, exception: false)
      @attempts << Attempt.new(self, socket, now + @timing.connect)
      true
    rescue *Transport::FAILURES => e
      failed(socket, e)
      false
    end

    def failed(socket, error)
      Transport.finish(socket, :close) if socket
      @failure = Reasons.connect_failure(error, @connection.settings)
    end

    def wait(now)
      return @timers.set(self, [@next_at, @attempts.first.deadline].min) if @attempts.any?

      close
      @connection.lost(@epoch, @failure, now)
    end
  end
end
