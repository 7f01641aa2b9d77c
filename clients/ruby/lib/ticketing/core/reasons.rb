# frozen_string_literal: true

module Ticketing
  # Why a connection has no connection.
  # @api private
  module Reasons
    SERVER_SPEAKS_FIRST = "the server may expect TLS, or a proxy may wait for the client's first byte; " \
                          "in this protocol the server speaks first"
    LOOKING_UP = "the name is still being looked up; check the resolver"
    AWAITING_HELLO = "no hello yet; #{SERVER_SPEAKS_FIRST}".freeze
    NO_NAME = "the lookup of the name took more than 30 s; check the resolver"
    NO_CONNECTION = "no connection within 5 s; check the address and the firewalls in between"
    NO_HELLO = "no handshake within 10 s; #{SERVER_SPEAKS_FIRST}".freeze
    NO_HANDSHAKE = "no handshake within 10 s; check that both sides use TLS or neither"
    SILENT = "the server stopped answering; check that it is running and reachable"
  end
end
