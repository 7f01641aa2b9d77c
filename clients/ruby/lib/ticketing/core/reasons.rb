# frozen_string_literal: true

require "openssl"

module Ticketing
  # Messages that explain why a connection failed or isn't ready yet. They don't name the server's address,
  # because the error or the event that carries them does.
  # @api private
  module Reasons
    SENT_NOTHING = "the server accepted the connection but sent nothing; use ticketings:// if the server " \
                   "has TLS, or else check the port, and any proxy or service mesh that waits for the " \
                   "client's first byte; if this address is a proxy, the server behind it may be down"
    SENT_NOTHING_YET = "#{SENT_NOTHING}; the wait ended while the connection was still being made, " \
                       "so wait longer if the server is far away".freeze
    NO_DEFAULT_SERVER = "nothing is listening on this address, which is the default because no URL was " \
                        "given; set TICKETING_URL to your server's URL"
    LOOKING_UP = "the name is still being looked up; check the resolver"
    CONNECTING = "the wait ended while the connection was still being made; wait longer, or check the network"
    NO_VERDICT = "the server closed the connection without a result; it has reached its connection limit " \
                 "or is stopping: check its log"
    NO_NAME = "the lookup of the name took more than 30 s; check the resolver"
    NO_CONNECTION = "no connection within 5 s; check the address and the firewalls in between"
    NO_HANDSHAKE = "no handshake within 10 s; check that both sides use TLS or neither"
    SILENT = "the server stopped answering; check that it is running and reachable"
    WRONG_NAME = "the server's certificate is for a different name, so pass that name as server_name"
    ADD_CA = "add the parameter ca=PATH to the URL"
    CHECK_CA = "check the file that ca= names, and restart this program if that file has changed"

    NO_TOKEN = "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST"
    NO_CLUSTER_TOKEN = "the cluster needs a token, and none was given, or it has a different fingerprint; " \
                       "use the cluster's complete URL"
    WRONG_TOKEN = "refused the token; check that it is this server's client token"
    WRONG_CLUSTER_TOKEN = "the cluster refused the token, or has a different fingerprint; check both"
    NEW_TOKEN = "the server refused the token; trying the new one from its file"
    COLON_HINT = "the token has a colon, and a URL takes no user name: write ticketing://TOKEN@HOST"

    UNKNOWN_CA = [
      OpenSSL::X509::V_ERR_UNABLE_TO_GET_ISSUER_CERT, OpenSSL::X509::V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
      OpenSSL::X509::V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, OpenSSL::X509::V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
      OpenSSL::X509::V_ERR_CERT_SIGNATURE_FAILURE, OpenSSL::X509::V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE
    ].freeze
    # OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH, for which some builds of Ruby have no constant.
    HOSTNAME_MISMATCH = 62
    private_constant :UNKNOWN_CA, :HOSTNAME_MISMATCH

    # Describes an address by its last failure and by what the current attempt is waiting for. Either may be
    # nil. SENT_NOTHING stands alone, because it is newer than the failure and has its own remedy.
    def self.combined(failure, delay)
      delay&.start_with?(SENT_NOTHING) ? delay : [failure, delay].compact.join("; ")
    end

    # Describes an attempt that has received no byte of its hello. `failure` is nil during a connection's
    # first attempt, when the network may just be slow.
    def self.awaiting_hello(failure) = failure ? SENT_NOTHING : SENT_NOTHING_YET

    # Describes an error of the operating system while connecting.
    def self.connect_failure(error, settings)
      return NO_DEFAULT_SERVER if error.is_a?(Errno::ECONNREFUSED) && settings.default_address?

      "#{error.message}; check the address, and that the server is running"
    end

    # Describes a refused handshake. `server` is what to call a single server.
    def self.refusal(settings, server = "the server")
      is_single = settings.voters.zero?
      return is_single ? NO_TOKEN : NO_CLUSTER_TOKEN if settings.token.empty?

      reason = is_single ? "#{server} #{WRONG_TOKEN}" : WRONG_CLUSTER_TOKEN
      settings.token.include?(":") ? "#{reason}; #{COLON_HINT}" : reason
    end

    # Says why OpenSSL has refused the server's certificate, and what to do. `message` is OpenSSL's own.
    def self.certificate(verify_result, message, settings)
      case verify_result
      when *UNKNOWN_CA
        "the server's certificate is from a CA that this client doesn't trust; " \
        "#{settings.own_cas? ? CHECK_CA : ADD_CA}; " \
        "also check that the server sends any intermediate certificate; " \
        "the tls: argument can take the place of ca= (certificate verify failed)"
      when OpenSSL::X509::V_ERR_CERT_NOT_YET_VALID, OpenSSL::X509::V_ERR_CERT_HAS_EXPIRED
        "TLS: #{message}; the server's certificate or its CA has expired or is not valid yet, so renew it " \
        "or correct this machine's clock; restart this program after changing its CA file"
      when HOSTNAME_MISMATCH then "TLS: #{message}; #{WRONG_NAME}"
      else
        "TLS: #{message}; give the server a certificate for TLS servers, " \
        "from a CA that is allowed to issue it"
      end
    end
  end
end
