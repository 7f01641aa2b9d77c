# frozen_string_literal: true

require "scripted"

# A program that a test starts, in a directory of its own. Its output is read line by line.
class Program
  LIBRARY = File.expand_path("../../lib", __dir__)

  # Yields the running program. Afterwards it ends as by an operator, even if the test has failed.
  def self.run(*command, directory:, environment: {})
    program = new(command, directory, environment)
    begin
      yield program
    ensure
      program.terminate
    end
  end

  def initialize(command, directory, environment)
    @output = IO.popen({ "RUBYLIB" => LIBRARY, **environment }, command, chdir: directory, err: %i[child out])
  end

  # Reads lines until one matches, and returns them.
  def wait_for(pattern)
    seen = +""
    Timeout.timeout(Server::TIMEOUT) do
      seen << (@output.gets or raise EOFError) until seen.match?(pattern)
    end
    seen
  rescue Timeout::Error, EOFError
    raise "#{pattern.inspect} is not in the output:\n#{seen}"
  end

  def terminate
    Process.kill(:TERM, @output.pid)
    Timeout.timeout(Server::TIMEOUT) { @output.read }
  rescue Timeout::Error
    Process.kill(:KILL, @output.pid)
    raise
  ensure
    @output.close
  end
end
