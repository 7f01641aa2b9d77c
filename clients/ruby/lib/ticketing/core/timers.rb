# frozen_string_literal: true

module Ticketing
  # Deadlines in the order they are due, at most one per owner. Cancelled ones are removed in bulk.
  # An owner has an accessor `timer` for its entry and a method `expired(now)`.
  # @api private
  class Timers
    # A deadline. The owner is nil if it was cancelled.
    Entry = Struct.new(:at, :owner)

    # Cancelled entries are removed in bulk only when there are more than this many.
    COMPACT_COUNT_MIN = 64

    def initialize
      @entries = [] # Ascending.
      @cancelled = 0
    end

    # Sets or replaces the owner's deadline.
    def set(owner, at)
      cancel(owner)
      entry = Entry.new(at, owner)
      owner.timer = entry

      # A new deadline is usually later than all others, so it can be appended without a search.
      if @entries.empty? || @entries.last.at <= at
        @entries.push(entry)
      else
        @entries.insert(@entries.bsearch_index { |other| other.at > at }, entry)
      end
    end

    # Removes the owner's deadline, if it has one.
    def cancel(owner)
      entry = owner.timer or return
      owner.timer = nil
      entry.owner = nil
      @cancelled += 1
      return if @cancelled <= COMPACT_COUNT_MIN || @cancelled <= @entries.size / 2

      @entries.select!(&:owner)
      @cancelled = 0
    end

    # Returns when the next deadline is due, or nil.
    def next
      while (entry = @entries.first)
        return entry.at if entry.owner

        @entries.shift
        @cancelled -= 1
      end
    end

    # Returns every owner that has a deadline.
    def owners
      @entries.filter_map(&:owner)
    end

    # Calls the owners whose deadline has passed.
    def expire(now)
      while (at = self.next) && at <= now
        owner = @entries.shift.owner
        owner.timer = nil
        owner.expired(now)
      end
    end
  end
end
