# frozen_string_literal: true

require "fileutils"
require "open3"
require "support"
require "timeout"
require "tmpdir"

# The scripts expect no name, unless their test gives one.
ENV["TICKETING_CLIENT_NAME"] = "off"

# A test server on a real socket. Each test accepts connections and sends replies itself.
class Script
  # The default timing with a short back-off.
  QUICK = Ticketing::TIMING.dup.tap { |timing| timing.backoff_min = timing.backoff_max = 0.005 }.freeze

  # The server's end of a connection.
  class Peer
    attr_reader :socket, :nonce

    def initialize(socket, nonce)
      @socket = socket
      @nonce = nonce
      @input = "".b
    end

    # Reads one request. A hint before it is answered as by a server.
    def next
      request = read
      return request unless request.hint?

      reply("E", request.request_id, 1)
      read
    end

    def read
      Timeout.timeout(Server::TIMEOUT) do
        until (decoded = Server.decode_request(@input))
          @input << @socket.readpartial(65_536)
        end
        @input = @input.byteslice(decoded[1]..)
        decoded[0]
      end
    end

    def reply(op, request_id = 0, value = 0)
      @socket.write(Server.reply(op, request_id, value))
    end

    # Whether the client closes the connection without sending more.
    def closed?
      Timeout.timeout(Server::TIMEOUT) { @socket.read(1).nil? }
    rescue Errno::ECONNRESET
      true
    end
  end

  attr_reader :peers, :address

  def initialize(context = nil)
    @listener = TCPServer.new("127.0.0.1", 0)
    @address = "127.0.0.1:#{@listener.local_address.ip_port}"
    @context = context
    @peers = []
  end

  # Accepts a connection, with TLS if the server has a context.
  def accept_raw
    socket = Timeout.timeout(Server::TIMEOUT) { @listener.accept }
    return socket unless @context

    ssl = OpenSSL::SSL::SSLSocket.new(socket, @context)
    ssl.sync_close = true
    ssl.accept
  end

  # Accepts a connection and performs the handshake.
  def accept
    socket = accept_raw
    nonce = Random.bytes(16)
    socket.write(Server.hello(0, 255, nonce))
    Timeout.timeout(Server::TIMEOUT) { socket.read(32) } or raise EOFError, "no proof"
    socket.write("\1")
    @peers << Peer.new(socket, nonce)
    @peers.last
  end

  # Returns the next request from any connection.
  def next
    sockets = @peers.map(&:socket)
    ready, = IO.select(sockets, nil, nil, Server::TIMEOUT)
    raise "no request came" unless ready

    peer = @peers.find { |each| each.socket.equal?(ready.first) }
    [peer, peer.next]
  end

  # Answers the next request and returns it.
  def answer(op, value = 0)
    peer, request = self.next
    peer.reply(op, request.request_id, value)
    request
  end

  def close
    @peers.each { |peer| peer.socket.close }
    @listener.close
  end
end

# A test server that grants each acquire of one key at once, whether it is held or not.
class Granter
  # The tokens that were granted and not released.
  attr_reader :held
  # Gets each token when it is granted.
  attr_reader :grants

  # The server ends after that many connections.
  def initialize(connection_count)
    @script = Script.new
    @held = {}
    @is_closing = false
    @grants = Thread::Queue.new
    @connections = Array.new(connection_count) do |index|
      Thread.new { serve(index) }
    end
  end

  def address
    @script.address
  end

  def accepted_count
    @script.peers.size
  end

  # How many connections the clients have not closed.
  def open_count
    @connections.count(&:alive?)
  end

  # Waits until the clients have closed all connections.
  def close
    @is_closing = true
    @connections.each(&:join)
    @script.close
  end

  private

  def serve(index)
    peer = @script.accept
    loop do
      request = peer.next
      token = (request.request_id * @connections.size) + index
      grant(token) if request.op == "A"
      is_release = request.op == "R" && !request.keys[0].start_with?("\0")
      peer.reply(is_release && !@held.delete(request.token) ? "N" : request.op, request.request_id, token)
    rescue Timeout::Error
      raise if @is_closing # Until then, a spare connection may be idle for the whole test.
    end
  rescue EOFError, SystemCallError
    nil # The client has closed the connection. A spare one may still be in its handshake then.
  end

  def grant(token)
    @held[token] = true
    @grants << token
  end
end

# A CA made with openssl, with a server certificate for localhost and 127.0.0.1.
class Authority
  def initialize
    @directory = Dir.mktmpdir
    openssl("req", "-x509", "-nodes", *key("ca"), "-out", "ca.pem", "-subj", "/CN=test CA", "-days", "2",
            "-addext", "keyUsage=critical,keyCertSign")
    openssl("req", "-nodes", *key("leaf"), "-out", "leaf.csr", "-subj", "/CN=leaf")
    File.write(path("leaf.ext"), "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth\n")
    openssl("x509", "-req", "-in", "leaf.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial",
            "-out", "leaf.pem", "-days", "2", "-extfile", "leaf.ext")
  end

  def ca
    path("ca.pem")
  end

  # Returns the server's TLS context for exactly that version.
  def server(version)
    context = OpenSSL::SSL::SSLContext.new
    context.cert = OpenSSL::X509::Certificate.new(File.read(path("leaf.pem")))
    context.key = OpenSSL::PKey.read(File.read(path("leaf.key")))
    context.min_version = context.max_version = version
    context
  end

  def remove
    FileUtils.remove_entry(@directory)
  end

  private

  def path(name)
    File.join(@directory, name)
  end

  def key(name)
    ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-keyout", "#{name}.key"]
  end

  def openssl(*arguments)
    output, status = Open3.capture2e("openssl", *arguments, chdir: @directory)
    raise output unless status.success?
  end
end
