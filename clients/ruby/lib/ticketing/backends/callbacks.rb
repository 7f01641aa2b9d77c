# frozen_string_literal: true

module Ticketing
  # Calls the program's code in a thread of its own, so that this code may wait, or use the broker. The thread
  # starts with the first call.
  # @api private
  class Callbacks
    def initialize(listener)
      @listener = listener
      @queue = Thread::Queue.new
      @thread = nil
    end

    # Reports an event to the listener.
    def report(event, *values)
      run(-> { @listener.public_send(event, *values) })
    end

    def run(work)
      @queue << work
      @thread ||= start
    rescue ClosedQueueError
      perform(work) # The broker has closed, so this is the thread of a call that is refused.
    rescue ThreadError
      nil # The program ends, so no thread can start.
    end

    # Waits until everything was called, for at most that many seconds. A callback may close the broker too.
    def close(seconds)
      @queue.close
      @thread&.join(seconds) unless Thread.current.equal?(@thread)
    end

    private

    def start
      # The thread inherits the backend's mask, which is not meant for the program's code.
      thread = Thread.new do
        Thread.handle_interrupt(Object => :immediate) do
          while (work = @queue.pop)
            perform(work)
          end
        end
      end
      thread.name = "ticketing callbacks"
      thread
    end

    # Not even a SystemStackError may end the thread, or later callbacks would never run.
    def perform(work)
      work.call
    rescue SystemExit
      raise # The program ends.
    rescue Exception => e # rubocop:disable Lint/RescueException
      warn("ticketing: a callback failed: #{e.full_message}")
    end
  end
end
