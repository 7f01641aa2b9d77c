# frozen_string_literal: true

module Ticketing
  # A connection that one caller at a time may use while the worker's thread sleeps, which saves two changes
  # of threads for each call. The thread recalls it before it does anything else. It then goes on with the
  # errand that is under way, whatever step its caller has reached.
  # @api private
  class Loan
    # More than any reply, so that bytes after it are noticed.
    READ_SIZE_BYTES = 64
    # Seconds between two looks at a caller that is in the middle of a step.
    PAUSE = 0.0002
    private_constant :READ_SIZE_BYTES, :PAUSE

    attr_reader :connection

    # No caller may overtake the work in the inbox. The bell ends the wait of a caller.
    def initialize(engine, connection, inbox, bell)
      @engine = engine
      @connection = connection
      @inbox = inbox
      @socket = connection.to_io
      @awaited = [@socket, bell]
      @session = connection.link.session
      @last_id = @seen_id = @session.last_id
      @patience = engine.timing.errand
      @peeked = "".b
      @errands = [] # The first is under way. A signal handler cannot take a mutex.
      @is_in_use = @is_recalled = false
    end

    # Carries out an errand in its caller's thread, and returns whether that has ended the call. After false
    # or an exception, the caller must post the errand.
    def run(errand)
      return false unless (@errands << errand).first.equal?(errand) && exchange(errand) && errand.finish

      @last_id = errand.id
      @errands.clear
      true
    end

    # Whether a call has ended since the last look.
    def used?
      seen_id = @seen_id
      (@seen_id = @last_id) != seen_id
    end

    # Takes the connection back, in the worker's thread. Returns whether a caller was using it.
    def recall
      @is_recalled = true
      is_free = await_step
      @connection.close unless is_free # A signal handler blocks in a step, which may still be completed.
      errand = @errands.first
      @session.last_id = @last_id
      take_over(errand) if errand&.frame
      @connection.lost(Reasons::BLOCKED_CALLER, Clocks.monotonic) unless is_free
      !errand.nil?
    end

    private

    def exchange(errand)
      step { write(errand) } && IO.select(@awaited, nil, nil, @patience) &&
        step { @socket.recv_nonblock(READ_SIZE_BYTES, 0, errand.received, exception: false) }
    rescue SystemCallError, IOError
      raise if connected? # It is the program's interrupt.

      false
    ensure
      @is_in_use = false
    end

    # Uses the socket without blocking, unless the worker's thread needs it.
    def step
      @is_in_use = true
      result = @inbox.empty? && !@is_recalled && yield
      @is_in_use = false
      result
    end

    # Nobody has watched the socket since the last errand, so it may have news, such as its end.
    def write(errand)
      news = @socket.recv_nonblock(1, Socket::MSG_PEEK, @peeked, exception: false)
      news == :wait_readable && errand.write(@socket, @last_id + 1)
    end

    def connected?
      @socket.getpeername && @awaited.none?(&:closed?)
    rescue SystemCallError, IOError
      false
    end

    # Returns whether the caller has ended its step in time.
    def await_step
      deadline = Clocks.monotonic + @engine.timing.recall
      sleep(PAUSE) while @is_in_use && Clocks.monotonic < deadline
      !@is_in_use
    end

    # Lets the engine catch up with an errand.
    def take_over(errand)
      @session.last_id = errand.id
      return unless errand.call(@engine, errand.sent_at)

      @session.last_id = errand.id - 1
      @connection.link.take_output(errand.sent_at, errand.lead)
      @connection.resume(errand.unwritten, errand.received.b, Clocks.monotonic)
    end
  end
end
