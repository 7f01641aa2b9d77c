# frozen_string_literal: true

module Ticketing
  # The `on_lease_end` blocks that are due. They normally run one at a time in the callback thread, and
  # programs rely on that. But a holder that is told late works without its lock, so spare threads help out
  # when slow callbacks hold up the queue.
  # @api private
  class LeaseNotices
    # Time between two checks of the queue's progress.
    CHECK_PAUSE_SECONDS = 0.25
    private_constant :CHECK_PAUSE_SECONDS

    attr_accessor :timer

    def initialize(callbacks, timers)
      @callbacks = callbacks
      @timers = timers
      @waiting = [] # Each notice is the Array of one lock's blocks.
      @expected = nil # The notice that should have left the queue by the next check.
      @spares = []
      @checker = nil # The thread that replaces the timer after the engine has closed.
      @timer = nil
    end

    # Queues the blocks of one lock. Only the backend's thread may call this.
    def add(blocks, now)
      @waiting << blocks
      @callbacks.run(-> { deliver })
      expired(now) unless @timer
    end

    def expired(now)
      check
      @timers.set(self, now + CHECK_PAUSE_SECONDS) if @expected
    end

    # Keeps checking the queue's progress in a thread, because the engine's timers stop when the broker
    # closes, while the program may still be working.
    def outlive_engine
      return if @waiting.empty?

      @checker = @callbacks.thread("ticketing lease end") do
        until @waiting.empty?
          sleep(CHECK_PAUSE_SECONDS)
          check
        end
      end
    rescue ThreadError
      nil # Threads can't start while the program is exiting.
    end

    def threads = [*@checker, *@spares]

    private

    # Adds spare threads, at most doubling the thread count, if the queue is moving too slowly. With n
    # threads, the first n + 1 notices that were waiting at the last check should have left the queue by now.
    def check
      @spares = @spares.select(&:alive?)
      add_spares if @waiting.dup.any? { |notice| notice.equal?(@expected) }
      @expected = @waiting.first(thread_count + 1).last
    end

    def thread_count = @spares.size + 1

    def add_spares
      [thread_count, @waiting.size].min.times do
        @spares << @callbacks.thread("ticketing lease end") { deliver until @waiting.empty? }
      end
    rescue ThreadError
      nil # The next check will try again.
    end

    def deliver
      @waiting.shift&.each { |block| @callbacks.perform(block) }
    end
  end
end
