# frozen_string_literal: true

module Ticketing
  # Maintains one connection: connects, and reconnects until the broker closes. No I/O.
  #
  # Each connection has an epoch, which the backend reads when it connects and passes to every
  # method. Events of earlier connections are ignored.
  # @api private
  class Connection
    attr_reader :address, :epoch, :phase
    # The slot of the last hello, or at first the position. nil if another connection has it.
    attr_accessor :slot
    # The addresses of the host.
    attr_reader :found
    # Why the last connection or attempt has ended. nil while the connection is usable.
    attr_reader :failure
    # The Liveness of the usable connection, or nil.
    attr_reader :liveness
    # The Session of the current connection, or nil.
    attr_reader :session
    attr_accessor :timer

    # slot is nil in single mode.
    def initialize(engine, address, slot, identity)
      @engine = engine
      @address = address
      @slot = slot
      @identity = identity
      @epoch = 0
      @phase = :idle # :look_up, :connecting, :handshake, :usable, :backoff
      @timer = nil
      @backoff = engine.timing.backoff_min
      @paused_at = 0.0
      @outbox = Outbox.new
      @session = @probe = @liveness = @found = @failure = nil
      @had_hello = false
      @looks_up = false # A look-up can outlast its attempt, and then serves the next.
      @handshake_output = ""
      @opened_at = 0.0
    end

    def inspect
      "#<#{self.class} #{address} #{phase}>"
    end

    def usable?
      @phase == :usable
    end

    def had_hello?
      @had_hello
    end

    # Whether the last connection was closed as silent.
    def went_silent?
      @failure.equal?(Reasons::SILENT)
    end

    # What the current attempt to connect waits for, if that may be the cause of an error.
    def delay
      return Reasons::LOOKING_UP if @phase == :look_up

      Reasons::AWAITING_HELLO if awaits_plain_hello?
    end

    def connect(now)
      @phase = :look_up
      @epoch += 1
      @engine.actions << [:look_up, self] unless @looks_up
      @looks_up = true
      @engine.timers.set(self, now + @engine.timing.look_up)
    end

    # Handles the addresses of the host, or the exception of its look-up.
    def looked_up(found, now)
      @looks_up = false
      return unless @phase == :look_up
      return ended("#{found.message}; check the address and the resolver", now) if found.is_a?(Exception)

      @phase = :connecting
      @found = found.first(Limits::ADDRESS_COUNT_MAX)
      @engine.actions << [:connect, self]
      timing = @engine.timing
      @engine.timers.set(self, now + (timing.connect_stagger * (@found.size - 1)) + timing.connect)
    end

    # TCP is connected. TLS and the handshake follow.
    def connected(epoch, now)
      return unless epoch == @epoch && @phase == :connecting

      @phase = :handshake
      @session = Session.new(@identity, @engine.settings.token, @engine.settings.voters)
      @engine.timers.set(self, now + @engine.timing.handshake)
    end

    def received(epoch, data, now)
      session = @session
      return if epoch != @epoch || session.nil?

      if @phase == :handshake
        return unless handle_handshake(session, data, now)

        data = "".b
      end
      @liveness.received(now)
      session.receive(data) { |request, reply| take(request, reply, now) }
    rescue Wire::ProtocolError, Wire::TokenRefusedError, Wire::LeadershipLostError => e
      @engine.router.refused = true if e.is_a?(Wire::TokenRefusedError)
      fail_with(e.message, now) if session.equal?(@session)
    end

    # Handles the end of the connection. The socket has not accepted the last `untaken` bytes of the
    # output, so the server did not receive the requests that begin there.
    def lost(epoch, reason, now, untaken = 0)
      return if epoch != @epoch || @phase == :idle || @phase == :backoff

      @outbox.unsend(untaken)
      ended(reason, now)
    end

    # Handles the end of the back-off, or a connection that takes too long.
    def expired(now)
      case @phase
      when :backoff then connect(now)
      when :look_up then fail_with(Reasons::NO_NAME, now)
      when :connecting then fail_with(Reasons::NO_CONNECTION, now)
      else fail_with(awaits_plain_hello? ? Reasons::NO_HELLO : Reasons::NO_HANDSHAKE, now)
      end
    end

    def submit(request)
      @outbox << request
      @engine.writable[self] = true
    end

    # Suspects or closes the connection if no bytes have arrived since then.
    def close_if_silent(since, now)
      @liveness&.check(since, now)
    end

    def close_as_silent(now)
      fail_with(Reasons::SILENT, now)
    end

    # Asks for a sign of life if requests are unanswered, because another node says that it leads.
    def doubt(now)
      return unless usable? && @session.outstanding.positive? && @session.may_be_suspected?

      @liveness.suspect(now)
      @probe.challenge(now)
    end

    # Closes the connection if it is full of unanswered requests and nothing has arrived for the time of an
    # attempt.
    def close_if_stuck(now)
      close_if_silent(now - @engine.timing.release_attempt, now) if @session&.full?
    end

    # Ends a long pause, because this node may lead now.
    def hurry
      at = @paused_at + @engine.timing.backoff_min
      @engine.timers.set(self, at) if @phase == :backoff && at < @timer.at
    end

    # Closes the connection for good.
    def shut(now)
      fail_with("the broker is closed", now) unless %i[idle backoff].include?(@phase)
      @phase = :idle
      @engine.timers.cancel(self)
    end

    # Returns the next bytes to write. The requests in them count as sent.
    def output(epoch, now)
      session = @session
      return "" if epoch != @epoch || session.nil?
      return take_handshake_output unless @handshake_output.empty?
      return "" if @outbox.empty?

      session.lead = @engine.clocks.wall - now
      batch = @outbox.take(session, now)
      unless batch.empty?
        @probe.watch(now)
        @liveness.watch
      end
      batch
    end

    private

    def awaits_plain_hello?
      @session&.awaits_first_byte? && !@engine.settings.tls
    end

    def take(request, reply, now)
      learn(reply, now) if reply.op == Wire::LEADER || Replies.retryable?(reply)
      request&.answered(reply, now)
    end

    # Learns from a reply which node leads.
    def learn(reply, now)
      @engine.router.pass_over(self) unless reply.op == Wire::LEADER
      @engine.router.leader = reply.value unless reply.op == Wire::REFUSED
      return unless reply.op == Wire::LEADER && reply.value == @slot

      @engine.connections.each { |connection| connection.doubt(now) unless connection.equal?(self) }
    end

    def take_handshake_output
      proof = @handshake_output
      @handshake_output = ""
      proof
    end

    # Returns whether the handshake is complete.
    def handle_handshake(session, data, now)
      proof = session.handshake(data)
      if session.slot # After the hello, and again after the verdict: another connection can have been faster.
        @had_hello = true
        @engine.router.claim(self, session.slot)
      end
      unless proof.empty?
        @handshake_output = proof
        @engine.writable[self] = true
      end
      return false unless session.accepted?

      @phase = :usable
      @probe = Probe.new(@engine, self)
      @liveness = Liveness.new(@engine, self)
      @failure = nil
      @opened_at = now
      @engine.timers.cancel(self)
      @engine.connection_usable(self, now)
      true
    end

    # Ends the connection because of a failure.
    def fail_with(reason, now)
      @engine.actions << [:disconnect, self]
      ended(reason, now)
    end

    def ended(reason, now)
      back_off(now)
      @phase = :backoff
      session = @session
      @session = nil
      [@probe, @liveness].compact.each { |watch| @engine.timers.cancel(watch) }
      @probe = @liveness = nil
      @failure = reason
      @handshake_output = ""
      @engine.connection_ended(self)
      requests = (session ? session.abandon : []) + @outbox.abandon
      requests.each { |request| request.lost(now) unless request.state == :done }
    end

    def back_off(now)
      timing = @engine.timing
      @backoff = timing.backoff_min if usable? && now - @opened_at >= timing.session_long
      @paused_at = now
      # Many clients that lose a server together must not come back together.
      @engine.timers.set(self, now + @engine.random.rand((@backoff / 2)..@backoff))
      @backoff = [@backoff * 2, timing.backoff_max].min
    end
  end
end
