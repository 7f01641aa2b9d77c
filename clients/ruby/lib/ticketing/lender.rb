# frozen_string_literal: true

module Ticketing
  # Lends a connection while calls come one at a time and close together. Many callers gain more by sharing
  # the writes of the worker's thread. Only that thread calls it, except for #loan.
  # @api private
  class Lender
    # The Loan that callers may use, or nil.
    attr_reader :loan

    def initialize(engine, connections, inbox)
      @engine = engine
      @connections = connections
      @inbox = inbox
      # An interrupted step of TLS cannot be resumed, and only the engine reports events.
      @can_lend = !engine.settings.tls && !engine.events
      @bell, @button = IO.pipe if @can_lend
      @loan = nil
      @has_rung = false
      @job_count = 0 # The posts and errands since the engine was last idle.
      @idle_at = 0.0
    end

    def count_job
      @job_count += 1
    end

    # Like IO.select, for the seconds that the block returns. A connection may be lent meanwhile.
    def wait(readers, writers, &time_left)
      lend ? wait_beside(@loan, readers, writers, &time_left) : IO.select(readers, writers, nil, yield)
    ensure
      recall if @loan
    end

    def close
      [@bell, @button].each(&:close) if @can_lend
    end

    private

    # Waits without the lent connection, for as long as callers use it. Then that counts as readable.
    def wait_beside(loan, readers, writers)
      readers.delete(loan.connection)
      ready = nil
      loop do
        seconds = [yield, @engine.timing.loan].compact.min
        ready = IO.select(readers, writers, nil, seconds)
        break if ready || seconds < @engine.timing.loan || !loan.used?
      end
      (ready || [[], [], []]).tap { |readable, _| readable << loan.connection }
    end

    # Returns a new loan, or nil.
    def lend
      link = @can_lend && @inbox.empty? && @engine.idle_link or return
      now = Clocks.monotonic
      is_worth_it = @job_count == 1 && now - @idle_at < @engine.timing.loan
      @job_count = 0
      @idle_at = now
      return unless is_worth_it

      @bell.read_nonblock(1, exception: false) if @has_rung
      @has_rung = false
      @loan = Loan.new(@engine, @connections.fetch(link), @inbox, @bell)
    end

    # Ends the loan, and the wait of its caller.
    def recall
      loan = @loan
      @loan = nil
      return unless Thread.handle_interrupt(Worker::UNINTERRUPTED) { loan.recall }

      @job_count += 2 # The errand, and what has ended the loan.
      @has_rung = true
      @button.write_nonblock(".", exception: false)
    end
  end
end
