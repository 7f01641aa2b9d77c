# frozen_string_literal: true

module Ticketing
  # The logic of a broker. It does no I/O, and reads clocks only to notice a suspension of the machine.
  #
  # A backend passes calls, received bytes, lost connections and the time to it. The backend then
  # carries out its actions, writes its output, and calls it again at the next deadline. Only one
  # thread uses it.
  # @api private
  class Engine
    attr_reader :settings, :timing, :timers, :connections, :router, :random, :clocks
    # [:look_up, :connect or :disconnect, connection] in order. The backend empties the list.
    attr_reader :actions
    # The keys are connections with output. The backend empties it.
    attr_reader :writable
    # The keys are calls that wait for a usable connection.
    attr_reader :waiting
    # The keys are long holds whose leases are renewed.
    attr_reader :holds
    # Acquires whose callers wait, and abandoned ones that the server will not withdraw.
    attr_accessor :pending_count
    # Calls the program's code.
    attr_reader :callbacks
    # The same, but nil without a listener, so that events cost nothing.
    attr_reader :events

    # The deadline for releases and withdrawals while the broker closes.
    class Drain
      attr_accessor :timer

      def initialize(engine)
        @engine = engine
        @timer = nil
      end

      def expired(now)
        @engine.terminate(now)
      end
    end

    def initialize(settings, timing, callbacks, clocks = Clocks)
      @settings = settings
      @callbacks = callbacks
      @events = settings.listener && callbacks
      @timing = timing
      @clocks = clocks
      @timers = Timers.new
      @random = Random.new # Not the program's, which may have a fixed seed.
      @actions = []
      @writable, @waiting, @holds = Array.new(3) { {}.compare_by_identity }
      @acquires, @releases, @withdrawals, @background_retries = Array.new(4) { {}.compare_by_identity }
      @pending_count = 0
      @last_enqueue_time = 0 # The latest time at which an acquire was first sent, in microseconds.
      @closing = @closed = false
      @drain = Drain.new(self)
      @connections = make_connections
      @router = Router.new(@connections, settings.token)
    end

    # The default output would contain the token.
    def inspect
      "#<#{self.class} #{settings.inspect}>"
    end

    # Whether every call and connection has ended.
    def closed?
      @closed
    end

    def start(now)
      @connections.each { |connection| connection.connect(now) }
    end

    # Starts an acquire. It ends at once if too many are pending.
    def acquire(call, now)
      return call.refuse(ClosedError.new, now) if @closing
      return call.refuse(ClientCapacityError.new, now) if @pending_count >= @settings.pending_limit

      @pending_count += 1
      @acquires[call] = true
      call.begin(now)
    end

    # Starts the release of a Grant. There is always room for it, and time until the broker has closed.
    def release(grant, now)
      return grant.refuse(ClosedError.new) if @closed

      @releases[grant] = true
      grant.begin(self, now + @timing.release_window, now)
    end

    # Starts to wait for a usable connection.
    def ready(call, now)
      return call.end_with(ClosedError.new) if @closing

      call.begin(self, now)
    end

    # Starts a withdrawal. Withdrawals count towards no limit.
    def withdraw(withdrawal, now, deadline = now + @timing.release_window)
      return if @closed

      @withdrawals[withdrawal] = true
      withdrawal.begin(self, deadline, now)
    end

    # Refuses new acquires, ends pending ones, and waits for releases and withdrawals.
    def close(now)
      return if @closing

      @closing = true
      @acquires.keys.map { |call| call.close(now) } # keys is a copy: each call removes itself.
      @holds.keys.map(&:stop)
      @waiting.keys.grep(ReadyCall).each { |call| call.close(now) }
      if settled?
        terminate(now)
      else
        @timers.set(@drain, now + @timing.close_drain)
      end
    end

    def terminate(now)
      @closed = true # Set first, because the end of the last release calls this method again.
      @timers.cancel(@drain)
      (@releases.keys + @withdrawals.keys + @background_retries.keys).each { |call| call.close(now) }
      @connections.each { |connection| connection.shut(now) }
      @timers.owners.grep(Grant).each(&:outlive_engine)
    end

    # Goes on with a release or withdrawal that was not confirmed in time. Returns what goes on, or nil.
    def retry_in_background(release, now)
      return if @closed || @background_retries.size >= Limits::BACKGROUND_RETRY_COUNT_MAX

      background_retry = BackgroundRetry.new(release)
      @background_retries[background_retry] = true
      background_retry.resume(self, now)
      background_retry
    end

    # Returns the time in microseconds of an acquire that is first sent. No two are equal.
    def next_enqueue_time(now)
      @last_enqueue_time = [(now * 1e6).to_i, @last_enqueue_time + 1].max
    end

    # Returns the time in microseconds for a hint. No place is later.
    def hint_time(now)
      [(now * 1e6).to_i, @last_enqueue_time].max
    end

    # Continues the calls that wait for a connection, in the order in which they began.
    def connection_usable(connection, now)
      @events&.report(:connected, connection.address.to_s)
      @router.connection_usable
      calls = @waiting.keys.sort_by.with_index { |call, index| [call.began_at, index] }
      @waiting.clear
      calls.each { |call| call.dispatch(now) }
    end

    # Records a lost connection or a failed attempt to connect.
    def connection_ended(connection)
      @events&.report(:disconnected, connection.address.to_s, connection.failure)
      @router.connection_ended(connection)
    end

    def finish_acquire(call)
      @pending_count -= 1
      @acquires.delete(call)
      finish_ready(call)
    end

    # Removes a release or a withdrawal that has ended.
    def finish_release(call, now)
      @releases.delete(call) || @withdrawals.delete(call) || @background_retries.delete(call)
      finish_ready(call)
      terminate(now) if @closing && !@closed && settled?
    end

    # Removes a call that has ended from the waiting ones.
    def finish_ready(call)
      @waiting.delete(call)
      @timers.cancel(call)
    end

    private

    def settled?
      @releases.empty? && @withdrawals.empty?
    end

    def make_connections
      fingerprint = @settings.domain.fingerprint
      if fingerprint
        return @settings.addresses.each_with_index.map do |address, slot|
          Connection.new(self, address, slot, Wire::Identity.member(fingerprint, @settings.voters))
        end
      end

      Array.new(Limits::CONNECTIONS_SINGLE) do
        Connection.new(self, @settings.addresses.first, nil, Wire::Identity.single)
      end
    end
  end
end
