# frozen_string_literal: true

module Ticketing
  # Remembers why an acquire's last attempt failed, to choose the error if the wait ends between attempts.
  # @api private
  class Setbacks
    def initialize
      @named_leader = nil # The leader's slot after a MOVED reply, or NO_SLOT after NoLeader or NotActive.
      @was_busy = false
      @went_silent = nil # The address of the last attempt, if its connection was closed as silent.
    end

    # Records a reply that causes a retry, replacing any earlier reason.
    def answered(reply)
      @named_leader = nil
      @went_silent = nil
      @named_leader = reply.op == Wire::MOVED ? reply.value : Wire::NO_SLOT if Replies.retryable?(reply)
      @was_busy = reply.op == Wire::BUSY
    end

    def lost(connection)
      @went_silent = connection.went_silent? ? connection.address : nil
    end

    def error(router, keys)
      if @went_silent
        NotConnectedError.new("the connection to #{@went_silent} went silent; check the server and the " \
                              "network, or wait longer")
      elsif @named_leader
        router.leaderless(@named_leader)
      else
        @was_busy ? BusyError.of(keys) : TimeoutError.of(keys)
      end
    end
  end
end
