# frozen_string_literal: true

require "open3"

module Ticketing
  # A child process whose output is always read, so that it never blocks.
  # @api private
  class DevProcess
    START_SECONDS_MAX = 30
    STOP_SECONDS_MAX = 5
    # Size limit for the first line of standard output, and for the saved tail of standard error.
    TEXT_SIZE_BYTES_MAX = 16 << 10

    # @raise [SystemCallError] the program cannot be run
    def initialize(program, arguments)
      @input, output, errors, @waiter = Open3.popen3([program, program], *arguments)
      Fork::SOCKETS[@input] = true # Otherwise a fork's copy of the pipe would keep the server running.

      @log = "".b
      @first = Thread.new { output.binmode.gets(TEXT_SIZE_BYTES_MAX) || "" }
      Thread.new { @first.join && drain(output) { nil } }
      @logger = Thread.new { drain(errors) { |data| keep(data) } }
    end

    # Waits for the first line of standard output.
    # @return [String, nil] the line, an empty String if the output ended first, or nil after a timeout
    def first_line
      line = @first.join(START_SECONDS_MAX)&.value
      @waiter.join(STOP_SECONDS_MAX) if line&.empty? # So that #stop's signal can't alter the exit status.
      line
    end

    # Ends the process, by force if need be.
    # @return [Process::Status]
    def stop
      @input.close
      signal("TERM") unless Gem.win_platform?
      signal("KILL") unless @waiter.join(STOP_SECONDS_MAX)
      @waiter.value
    end

    # Returns the tail of the process's standard error. Call this after #stop.
    def log
      @logger.join(STOP_SECONDS_MAX)
      @log.dup.force_encoding(Encoding::UTF_8).scrub.strip
    end

    # Shows only the process id, because the captured output may contain a client token.
    def inspect = "#<#{self.class} #{@waiter.pid}>"

    private

    def drain(pipe)
      loop { yield pipe.readpartial(TEXT_SIZE_BYTES_MAX) }
    rescue EOFError
      pipe.close
    end

    def keep(data)
      text = @log + data
      @log = text.byteslice(-TEXT_SIZE_BYTES_MAX..) || text
    end

    def signal(name)
      Process.kill(name, @waiter.pid) if @waiter.alive?
    rescue Errno::ESRCH
      nil # The process has just exited.
    end
  end
end
