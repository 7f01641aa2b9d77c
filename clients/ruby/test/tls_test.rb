# frozen_string_literal: true

require "scripted"

# Tests of certificates over TLS.
class TlsTest < Minitest::Test
  include Ticketing

  OWN = Authority.new
  OTHER = Authority.new
  INTERMEDIATE = "also check that the server sends any intermediate certificate"
  Minitest.after_run { [OWN, OTHER].each(&:remove) }

  def accepts(version, trust)
    script = Script.new(OWN.server(version))
    acceptor = Thread.new { Array.new(2) { script.accept } }
    Ticketing.open(script.address, tls: trust, timing: Script::QUICK) do |broker|
      broker.ready(Server::TIMEOUT)
      peer, = acceptor.value
      assert_equal({ TLS1_2: "TLSv1.2", TLS1_3: "TLSv1.3" }.fetch(version), peer.socket.ssl_version)
    end
  ensure
    script&.close
  end

  def test_own_ca_over_tls12
    accepts(:TLS1_2, OWN.ca)
  end

  def test_own_ca_over_tls13
    accepts(:TLS1_3, OWN.ca)
  end

  # A TLS write can fail after some of its bytes have been sent.
  def test_an_acquire_is_withdrawn_after_a_failed_write
    script = Script.new(OWN.server(:TLS1_3))
    broker = Ticketing.open(script.address, tls: OWN.ca, timing: Script::QUICK)
    broken = script.accept
    broker.ready(Server::TIMEOUT)
    fail_writes(broker, broken)

    call = Thread.new { assert_raises(BusyError) { broker.acquire("k", wait: 60, lease: 30) } }
    assert broken.socket.to_io.wait_readable(Server::TIMEOUT), "the client kept the connection"
    script.peers.delete(broken).socket.to_io.close
    script.accept

    assert_equal ["\0#{broken.nonce.unpack1("H*")}"], script.answer("R").keys
    script.answer("B")
    call.join
  ensure
    broker&.close
    script&.close
  end

  # Makes the client's writes fail on its connection to this peer.
  def fail_writes(broker, peer)
    transports = broker.instance_variable_get(:@backends).current.instance_variable_get(:@transports).values
    port = peer.socket.to_io.remote_address.ip_port
    transport = transports.find { |each| each.to_io.local_address.ip_port == port }
    transport.instance_variable_get(:@io).define_singleton_method(:write_nonblock) { |*| raise Errno::EPIPE }
  end

  def own_context(verify_hostname)
    context = OpenSSL::SSL::SSLContext.new
    context.ca_file = OWN.ca
    context.verify_mode = OpenSSL::SSL::VERIFY_PEER
    context.verify_hostname = verify_hostname
    context
  end

  # OpenSSL's verify_hostname only checks the name that is sent with SNI, which is never an IP address.
  def test_a_programs_own_context_verifies_names_and_addresses
    [true, false].each do |verify_hostname|
      accepts(:TLS1_3, own_context(verify_hostname))
      %w[elsewhere.example 127.0.0.2 ::2].each do |name|
        refuses(/hostname.*as server_name/i, tls: own_context(verify_hostname), server_name: name)
      end
    end
  end

  # Waits until a handshake has failed, and returns the message.
  def tls_failure(broker)
    Timeout.timeout(Server::TIMEOUT) do
      loop do
        message = assert_raises(NotConnectedError) { broker.ready(0.1) }.message
        break message if message.include?("certificate")
      end
    end
  end

  def refuses(reason, context = OWN.server(:TLS1_3), **settings)
    script = Script.new(context)
    server = Thread.new do
      loop do
        script.accept
      rescue OpenSSL::SSL::SSLError, EOFError, NoMethodError, SystemCallError
        next # The client has refused the certificate.
      end
    rescue IOError
      nil # The listener is closed.
    end
    Ticketing.open(script.address, timing: Script::QUICK, **settings) do |broker|
      assert_match reason, tls_failure(broker)
    end
    assert_empty script.peers, "the client accepted the certificate"
  ensure
    server&.kill&.join
    script&.close
  end

  def test_a_wrong_ca_is_refused
    remedy = "check the file that ca= names, and restart this program if that file has changed"
    refuses(/doesn't trust; #{remedy}; #{INTERMEDIATE}.*tls:.*certificate verify failed/, tls: OTHER.ca)
  end

  def test_an_expired_ca_asks_for_a_restart
    folder = "#{Server::VECTORS}/inputs/certificates"
    context = OpenSSL::SSL::SSLContext.new
    context.cert = OpenSSL::X509::Certificate.new(File.read("#{folder}/by-expired-root.pem"))
    context.key = OpenSSL::PKey.read(File.read("#{folder}/server.key"))
    refuses(/machine's clock; restart this program after changing its CA file/, context,
            tls: "#{folder}/expired-root.pem", server_name: "locks.example")
  end

  def test_a_private_ca_is_not_a_system_root
    remedy = "add the parameter ca=PATH to the URL"
    refuses(/doesn't trust; #{remedy}; #{INTERMEDIATE}.*tls:.*certificate verify failed/, tls: true)
  end

  def test_a_wrong_host_name_is_refused
    refuses(/certificate verify failed|hostname/i, tls: OWN.ca, server_name: "elsewhere.example")
  end

  def test_a_wrong_address_is_refused
    refuses(/hostname.*as server_name/i, tls: OWN.ca, server_name: "127.0.0.2")
  end
end
