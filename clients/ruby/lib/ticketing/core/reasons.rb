# frozen_string_literal: true

require "openssl"

module Ticketing
  # Messages that explain why a connection failed or isn't ready yet.
  # @api private
  module Reasons
    SERVER_SPEAKS_FIRST = "the server may expect TLS, or a proxy may wait for the client's first byte; " \
                          "in this protocol the server speaks first"
    LOOKING_UP = "the name is still being looked up; check the resolver"
    AWAITING_HELLO = "no hello yet; #{SERVER_SPEAKS_FIRST}".freeze
    CONNECTING = "the wait ended while the connection was still being made; wait longer, or check the network"
    AWAITING_FIRST_HELLO = "#{AWAITING_HELLO}; #{CONNECTING}".freeze
    NO_VERDICT = "the server closed the connection without a result; it has reached its connection limit " \
                 "or is stopping: check its log"
    NO_NAME = "the lookup of the name took more than 30 s; check the resolver"
    NO_CONNECTION = "no connection within 5 s; check the address and the firewalls in between"
    NO_HELLO = "no handshake within 10 s; #{SERVER_SPEAKS_FIRST}".freeze
    NO_HANDSHAKE = "no handshake within 10 s; check that both sides use TLS or neither"
    SILENT = "the server stopped answering; check that it is running and reachable"
    WRONG_NAME = "the server's certificate is for a different name, so pass that name as server_name"

    UNKNOWN_CA = [
      OpenSSL::X509::V_ERR_UNABLE_TO_GET_ISSUER_CERT, OpenSSL::X509::V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
      OpenSSL::X509::V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, OpenSSL::X509::V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
      OpenSSL::X509::V_ERR_CERT_SIGNATURE_FAILURE, OpenSSL::X509::V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE
    ].freeze
    # OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH, for which some builds of Ruby have no constant.
    HOSTNAME_MISMATCH = 62
    private_constant :UNKNOWN_CA, :HOSTNAME_MISMATCH

    # Says why OpenSSL has refused the server's certificate, and what to do.
    def self.certificate(verify_result)
      case verify_result
      when OpenSSL::X509::V_ERR_CERT_NOT_YET_VALID, OpenSSL::X509::V_ERR_CERT_HAS_EXPIRED
        "the server's certificate or its CA has expired or is not valid yet, so renew it or correct this " \
        "machine's clock; restart this program after changing its CA file"
      when *UNKNOWN_CA
        "the server's certificate is not signed by a trusted CA, so pass its CA file as ca in the URL " \
        "or as tls"
      when HOSTNAME_MISMATCH then WRONG_NAME
      else "give the server a certificate for TLS servers, from a CA that is allowed to issue it"
      end
    end
  end
end
