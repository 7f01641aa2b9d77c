# frozen_string_literal: true

module Ticketing
  # A call whose thread may write the request and read the reply itself.
  #
  # A signal handler can raise an exception between any two steps of a caller, whatever its mask, so a caller
  # never runs the engine. It handles one case only: the reply that ends its call well. For all others, the
  # engine takes over, and learns from the errand what has happened so far.
  #
  # A subclass defines `encode`, which returns the request as the engine would encode it, or nil if only the
  # engine can; `outcome_of` a confirmation, or nil; and `record`, which two threads may both call.
  # @api private
  class Errand
    # As a Request has them.
    attr_reader :sent_at, :lead
    # The bytes that the caller has read.
    attr_reader :received
    # The request id, and the bytes once they may have been sent.
    attr_reader :id, :frame

    def initialize(engine, call)
      @engine = engine
      @call = call
      @sent_at = Clocks.monotonic
      @lead = Clocks.wall - @sent_at
      @received = "".b
      @id = @frame = @written = nil
      @verdicts = []
      @has_started = false
    end

    # Writes the request without blocking, and returns whether all of it was written. An interrupt can lose
    # the result of the write, but Ruby handles none between the assignment of the frame and the write.
    def write(socket, id)
      @id = id
      frame = encode or return false
      @written = socket.write_nonblock(@frame = frame, exception: false)
      @written == frame.bytesize
    end

    # Ends the call with the reply, unless the engine has to handle that or has taken over. Returns whether
    # it has.
    def finish
      value = Wire.confirmation(@received, @frame.getbyte(0), @id)
      outcome = value && outcome_of(value)
      return false unless outcome && decide(outcome)

      record(outcome)
      true
    end

    # Gives the call to the engine, unless that has it or the caller has ended it. Returns whether the engine
    # has it.
    def call(engine, now)
      if (outcome = decide(nil))
        record(outcome) # The caller may have been interrupted before it did.
      elsif !@has_started
        @has_started = true
        @call.call(engine, now)
      end
      @has_started
    end

    # The part of the request that the socket has not accepted.
    def unwritten
      return "" if @written.nil?

      @written.is_a?(Integer) ? @frame.byteslice(@written, @frame.bytesize) : @frame
    end

    private

    # Proposes the caller's outcome, or nil for the engine. Returns the first proposal.
    def decide(outcome)
      (@verdicts << outcome).first
    end
  end

  # An acquire without a long hold.
  # @api private
  class AcquireErrand < Errand
    def initialize(engine, call, keys, terms)
      super(engine, call)
      @keys = keys
      @terms = terms
    end

    private

    def encode
      Wire.acquire_frame(@id, @terms.wait, @terms.lease, @keys)
    end

    def outcome_of(token)
      now = Clocks.monotonic
      grant = Grant.new(@keys, token, self, @terms.lease, now, Clocks)
      grant if grant.leaves?(@terms.budget, now)
    end

    def record(grant)
      @call.record(@engine, grant)
    end
  end

  # The release of a Grant.
  # @api private
  class ReleaseErrand < Errand
    def initialize(engine, call, grant)
      super(engine, call)
      @grant = grant
    end

    private

    def encode
      Wire.release_frame(@id, @grant.token, @grant.keys) if @grant.untouched?
    end

    def outcome_of(_value)
      true
    end

    def record(outcome)
      @grant.record(outcome, @sent_at)
      @call.outcome = outcome
    end
  end
end
