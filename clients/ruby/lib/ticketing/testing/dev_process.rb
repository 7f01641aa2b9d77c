# frozen_string_literal: true

require "open3"

module Ticketing
  # A child process whose output is always read, so that it never blocks.
  # @api private
  class DevProcess
    START_SECONDS_MAX = 30
    STOP_SECONDS_MAX = 5
    # Of the first line, and of the end of the standard error that is kept.
    TEXT_SIZE_BYTES_MAX = 16 << 10

    # @raise [SystemCallError] the program cannot be run
    def initialize(program, arguments)
      @input, output, errors, @waiter = Open3.popen3([program, program], *arguments)
      Fork::SOCKETS[@input] = true # A copy would keep the server running after this process was killed.
      @log = "".b
      @first = Thread.new { output.binmode.gets(TEXT_SIZE_BYTES_MAX) || "" }
      Thread.new { @first.join && drain(output) { nil } }
      @logger = Thread.new { drain(errors) { |data| keep(data) } }
    end

    # @return [String, nil] empty if the output has ended, nil if the time has
    def first_line
      line = @first.join(START_SECONDS_MAX)&.value
      @waiter.join(STOP_SECONDS_MAX) if line&.empty? # A signal must not replace its own exit status.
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

    # The end of the standard error of a process that has stopped.
    def log
      @logger.join(STOP_SECONDS_MAX)
      @log.dup.force_encoding(Encoding::UTF_8).scrub.strip
    end

    # The first line can have a token.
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
      nil # It has just ended.
    end
  end
end
