# frozen_string_literal: true

module Ticketing
  # The logic of a broker. It does no I/O, and reads clocks only to notice a suspension of the machine.
  #
  # A worker passes calls, received bytes, lost connections and the time to it. The worker then
  # carries out its actions, writes its output, and calls it again at the next deadline. Only one
  # thread uses it.
  # @api private
  class Engine
    attr_reader :settings, :timing, :timers, :links, :router, :random, :clocks
    # [:look_up, :connect or :disconnect, link] in order. The worker empties the list.
    attr_reader :actions
    # The keys are links with output. The worker empties it.
    attr_reader :writable
    # The keys are calls that wait for a usable link.
    attr_reader :waiting
    # The keys are long holds whose leases are restarted.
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
      @acquires, @releases, @withdrawals, @leftovers = Array.new(4) { {}.compare_by_identity }
      @pending_count = 0
      @last_place = 0 # The latest time at which an acquire was first sent, in microseconds.
      @closing = @closed = false
      @drain = Drain.new(self)
      @links = make_links
      @router = Router.new(@links, settings.token)
    end

    # The default output would contain the token.
    def inspect
      "#<#{self.class} #{settings.inspect}>"
    end

    # Whether every call and link has ended.
    def closed?
      @closed
    end

    def start(now)
      @links.each { |link| link.connect(now) }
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

    # Starts to wait for a usable link.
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
      (@releases.keys + @withdrawals.keys + @leftovers.keys).each { |call| call.close(now) }
      @links.each { |link| link.shut(now) }
      @timers.owners.grep(Grant).each(&:outlive_engine)
    end

    # Goes on with a release or withdrawal that was not confirmed in time. Returns the Leftover, or nil.
    def leave_over(release, now)
      return if @closed || @leftovers.size >= Limits::LEFTOVER_COUNT_MAX

      leftover = Leftover.new(release)
      @leftovers[leftover] = true
      leftover.resume(self, now)
      leftover
    end

    # Returns the time in microseconds of an acquire that is first sent. No two are equal.
    def next_place(now)
      @last_place = [(now * 1e6).to_i, @last_place + 1].max
    end

    # Returns the time in microseconds for a note. No place is later.
    def note_time(now)
      [(now * 1e6).to_i, @last_place].max
    end

    # Continues the calls that wait for a link, in the order in which they began.
    def link_usable(link, now)
      @events&.report(:connected, link.address.to_s)
      @router.link_usable
      calls = @waiting.keys.sort_by.with_index { |call, index| [call.began_at, index] }
      @waiting.clear
      calls.each { |call| call.dispatch(now) }
    end

    # Records a lost connection or a failed attempt to connect.
    def link_ended(link)
      @events&.report(:disconnected, link.address.to_s, link.failure)
      @router.link_ended(link)
    end

    def finish_acquire(call)
      @pending_count -= 1
      @acquires.delete(call)
      finish_ready(call)
    end

    # Removes a release or a withdrawal that has ended.
    def finish_release(call, now)
      @releases.delete(call) || @withdrawals.delete(call) || @leftovers.delete(call)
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

    def make_links
      fingerprint = @settings.domain.fingerprint
      if fingerprint
        return @settings.addresses.each_with_index.map do |address, slot|
          Link.new(self, address, slot, Wire::Identity.member(fingerprint, @settings.voters))
        end
      end

      Array.new(Limits::CONNECTIONS_SINGLE) do
        Link.new(self, @settings.addresses.first, nil, Wire::Identity.single)
      end
    end
  end
end
