# frozen_string_literal: true

module Ticketing
  # The requests that are waiting to be written to a connection. It also remembers the last batch, in case the
  # socket fails partway through writing it.
  # @api private
  class SendQueue
    def initialize
      @queue = []
      @batch = []
      @batch_size = 0
    end

    def <<(request)
      @queue << request
    end

    def empty?
      @queue.empty?
    end

    # Returns the next bytes to write. Requests for which the session has no room stay queued. The backend
    # asks for output again after every answer.
    def take(session, now)
      batch = "".b
      @batch.clear

      while batch.bytesize < Limits::BATCH_SIZE_BYTES_MAX && !session.full? && (request = @queue.shift)
        next unless request.state == :queued && (frame = request.send_on(session, now))

        request.offset = batch.bytesize
        @batch << request
        batch << frame
      end

      @batch_size = batch.bytesize
      batch
    end

    # Marks the requests that begin in the batch's last `byte_count` bytes as unsent, because the socket
    # didn't accept those bytes.
    def unsend(byte_count)
      taken = @batch_size - byte_count
      @batch.each { |request| request.unsend if request.offset >= taken }
    end

    # Forgets everything, and returns the queued requests.
    def abandon
      @batch.clear
      @batch_size = 0
      @queue.slice!(0..)
    end
  end
end
