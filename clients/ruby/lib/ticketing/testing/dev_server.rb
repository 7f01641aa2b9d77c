# frozen_string_literal: true

module Ticketing
  # The test server couldn't be started, is already closed, or is already running with different options.
  class DevServerError < StandardError; end

  # Runs `ticketing-server dev` on free loopback ports until it is closed or Ruby ends.
  #
  # @example
  #   Ticketing::DevServer.start do |server|
  #     assert sell_seat(server.broker, "A12")
  #   end
  class DevServer
    PREFIX = "#{Environment::URL}=".freeze
    private_constant :PREFIX
    private_class_method :new

    # Starts a server and waits until it grants locks. With a block, yields the server, closes it afterwards,
    # and returns the block's value. Without a block, returns the server for you to close.
    #
    # @param nodes [Integer] 1 for a single server, 3 or 5 for a cluster
    # @param tls [Boolean] whether clients connect with TLS
    # @param long_holds [Boolean] whether the server allows acquires with hold_max
    # @param program [String, Pathname] the server executable: a path, or a name on the PATH
    # @raise [DevServerError] the executable can't be run, exits early, or isn't ready within 30 s
    def self.start(nodes: 1, tls: false, long_holds: false, program: "ticketing-server")
      raise ArgumentError, "nodes #{nodes.inspect}: it must be 1, 3 or 5" unless [1, 3, 5].include?(nodes)

      flags = [*(["--nodes", nodes.to_s] if nodes > 1), *("--tls" if tls), *("--long-holds" if long_holds)]
      server = new(program.to_s, ["dev", "--stop-with-input", *flags])
      return server unless block_given?

      begin
        yield server
      ensure
        server.close
      end
    end

    # @return [String] the server's URL, for from_url or TICKETING_URL. It may contain a client token
    attr_reader :url

    # @api private
    def initialize(program, arguments)
      @owner = Process.pid
      @brokers = []
      @process = run(program, arguments)

      line = @process.first_line
      @url = line.delete_prefix(PREFIX).strip.force_encoding(Encoding::UTF_8) if line&.start_with?(PREFIX)
      raise DevServerError, "`#{program} dev` #{failure(line, @process.stop)}:\n#{log}" unless @url
    ensure
      @process&.stop unless @url
    end

    # @return [Broker] a new broker for this server. Closing the server closes the broker too
    def broker(pending_limit: Limits::PENDING_LIMIT_DEFAULT, listener: nil)
      raise DevServerError, "the server is closed; start a new one" if @brokers.frozen?

      Broker.from_url(url, pending_limit: pending_limit, listener: listener).tap { |made| @brokers << made }
    end

    # Sets the environment so that from_env connects to this server, runs the block, and restores the
    # environment. All threads share ENV, so tests that run in parallel threads must use {#url} or {#broker}.
    def with_env
      saved = [Environment::URL, *Environment::NAMES.values].to_h { |name| [name, ENV.delete(name)] }
      ENV[Environment::URL] = url
      yield
    ensure
      saved&.each { |name, value| ENV[name] = value }
    end

    # Closes the brokers that {#broker} created, and stops the server. You can call this more than once. It
    # does nothing in a forked child.
    # @return [void]
    def close
      return unless Process.pid == @owner

      begin
        @brokers.freeze.each(&:close)
      ensure
        @process.stop
      end
      nil
    end

    # @api private
    def inspect = "#<#{self.class} #{@process.inspect}>"

    private

    def run(program, arguments)
      DevProcess.new(program, arguments)
    rescue SystemCallError => e
      raise DevServerError, "cannot run #{program}: #{e.class.new.message}; install it with " \
                            "`cargo install --locked --path crates/server` in a clone of Ticketing, " \
                            "put it on the PATH, or name it with program:"
    end

    def failure(line, status)
      return "is not ready after #{DevProcess::START_SECONDS_MAX} s" if line.nil?
      return "did not print #{PREFIX} first; check that it is the right program" unless line.empty?

      "ended before it was ready (#{status})"
    end

    def log
      @process.log.then { |text| text.empty? ? "(its standard error is empty)" : text }
    end
  end
end
