# frozen_string_literal: true

require "ipaddr"
require "openssl"

module Ticketing
  # The address of a server.
  # @api private
  Address = Struct.new(:host, :port) do
    def to_s
      host.include?(":") ? "[#{host}]:#{port}" : "#{host}:#{port}"
    end

    # @return [IPAddr, nil] nil if the host is a name
    def ip
      IPAddr.new(host)
    rescue IPAddr::Error
      nil
    end

    def loopback?
      host == "localhost" || ip&.loopback? || false
    end
  end

  # Marks the address that from_env uses if the environment has none. The mark is a String class instead of an
  # argument, so that it passes through the constructor of a program's subclass.
  # @api private
  class DefaultAddress < String; end

  # A broker's validated settings. The class methods validate the arguments of calls, including times.
  # @api private
  class Settings
    # Control characters and bidi controls that String#inspect can leave as they are.
    HIDDEN = /[\u007f-\u009f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/
    private_constant :HIDDEN

    extend TimeChecks

    attr_reader :addresses, :domain, :tls, :server_name, :pending_limit, :listener

    def initialize(addresses, fingerprint:, token:, tls:, server_name:, pending_limit:, listener:,
                   client_name: nil)
      @token = ClientToken.new(token)
      refuse_urls(Array(addresses))
      @addresses = Array(addresses).map { |text| address(text) }
      @has_default_address = Array(addresses).first.is_a?(DefaultAddress)
      check_count(fingerprint)
      @domain = Domain.new(fingerprint && check_fingerprint(fingerprint))

      @tls = tls_context(tls)
      @has_own_cas = tls != true
      @server_name = check_server_name(server_name)
      @pending_limit = check_pending_limit(pending_limit)
      @listener = listener
      @client_name = ClientName.choose(client_name)
      freeze
    end

    # @return [String] the client token for new connections, which is empty if the broker has none
    def token = @token.bytes

    # Reads the token file again, if the token came from one.
    # @return [void]
    def reload_token = @token.reload

    # @return [String, nil] the bytes of the client name for the current process, or nil if the name is "off"
    def client_name
      @client_name.call
    end

    # The number of nodes in the cluster, or 0 for a single server.
    def voters
      domain.fingerprint ? addresses.size : 0
    end

    # The server or cluster to expect in the handshake.
    def identity
      domain.fingerprint ? Wire::Identity.member(domain.fingerprint, voters) : Wire::Identity.single
    end

    # Whether neither the program nor the environment gave an address.
    def default_address? = @has_default_address

    # Whether the program chose the CAs to trust, with a file or a context. Only meaningful with TLS.
    def own_cas? = @has_own_cas

    # Whether the host is an IP address.
    def numeric?(host)
      !Address.new(host).ip.nil?
    end

    # The default output would contain the token.
    def inspect
      "#<#{self.class} #{addresses.map(&:to_a)} domain=#{domain}>"
    end

    class << self
      # @return [String] the client token's bytes without a trailing newline, or an empty String for nil
      def check_token(token)
        return "".b.freeze if token.nil?

        token = token.b.chomp
        size = token.bytesize
        unless size.between?(Limits::TOKEN_SIZE_BYTES_MIN, Limits::TOKEN_SIZE_BYTES_MAX)
          raise InvalidInputError, "token: the token has #{size} bytes; use the server's client token, " \
                                   "which must be #{Limits::TOKEN_SIZE_BYTES_MIN} to " \
                                   "#{Limits::TOKEN_SIZE_BYTES_MAX} bytes"
        end

        token.freeze
      end

      # Checks a key: 1-128 bytes of UTF-8 without space, LF and CR.
      # @return [String] its bytes
      def check_key(key)
        raise InvalidInputError, "a key must be a String, not #{key.class}" unless key.is_a?(String)

        text = Text.transcoded(key)
        size_max = Limits::KEY_SIZE_BYTES_MAX
        return text.b.freeze if text&.valid_encoding? && !text.match?(/[ \n\r]/) &&
                                text.bytesize.between?(Limits::KEY_SIZE_BYTES_MIN, size_max)

        raise InvalidInputError, "key #{quoted(key[0, size_max])} (#{key.bytesize} bytes): a key must be 1 " \
                                 "to #{size_max} bytes of UTF-8, with no spaces or line breaks"
      end

      # Returns 1-16 keys in ascending byte order without duplicates.
      def check_keys(keys)
        unless keys.respond_to?(:each) && !keys.is_a?(Hash)
          raise InvalidInputError, "keys must be a collection of Strings, not #{keys.class}"
        end

        set = keys.map { |key| check_key(key) }.uniq.sort.freeze
        return set if set.size.between?(1, Limits::SET_KEY_COUNT_MAX)

        raise InvalidInputError,
              "the key set has #{set.size} keys; expected 1 to #{Limits::SET_KEY_COUNT_MAX} distinct keys"
      end

      # Converts validated binary keys back to UTF-8 Strings for the program.
      def texts(keys)
        keys.map { |key| key.dup.force_encoding(Encoding::UTF_8) }
      end

      # Formats validated keys for a message, as in ["a", "b"].
      def shown(keys)
        "[#{texts(keys).map { |key| quoted(key) }.join(", ")}]"
      end

      def refuse_semicolons(addresses)
        return unless addresses.include?(";")

        raise InvalidInputError, "separate addresses with commas, not with semicolons"
      end

      private

      def quoted(key)
        text = key.inspect
        return text unless text.encoding == Encoding::UTF_8

        text.gsub(HIDDEN) { |character| format("\\u%04X", character.ord) }
      end
    end

    private

    # Rejects URLs early, because the other address errors would quote the URL and so reveal its token.
    def refuse_urls(addresses)
      return unless addresses.any? { |address| address.to_s.b.match?(%r{://|@}) }

      raise InvalidInputError, "an address must be host:port, not a URL; pass a URL to Ticketing.from_url"
    end

    def check_count(fingerprint)
      count = @addresses.size
      return if (fingerprint ? [3, 5] : [1]).include?(count)

      raise InvalidInputError,
            "#{count} addresses and #{fingerprint ? "a" : "no"} fingerprint: expected 1 address and no " \
            "fingerprint for a single server, or 3 or 5 addresses and a fingerprint for a cluster"
    end

    def check_fingerprint(fingerprint)
      digits = 2 * Limits::FINGERPRINT_SIZE_BYTES
      return fingerprint.b if fingerprint.bytesize == Limits::FINGERPRINT_SIZE_BYTES
      return [fingerprint.b.strip].pack("H*") if fingerprint.b.strip.match?(/\A\h{#{digits}}\z/o)

      raise InvalidInputError, "fingerprint #{fingerprint.inspect}: it must be #{digits} hexadecimal " \
                               "digits, as printed by the server"
    end

    # Must be called after @tls is set.
    def check_server_name(name)
      return name if name.nil? || @tls

      raise InvalidInputError, "TLS server name #{name.inspect} is set without TLS; " \
                               "enable TLS, or remove the name"
    end

    def check_pending_limit(count)
      return count if count.is_a?(Integer) && count.between?(1, Limits::PENDING_LIMIT_MAX)

      raise InvalidInputError, "pending limit #{count}: it must be 1 to #{Limits::PENDING_LIMIT_MAX}"
    end

    def address(text)
      Settings.refuse_semicolons(text.to_s)
      host, port = split(text.strip) if text.is_a?(String)
      unless port&.between?(1, 65_535)
        raise InvalidInputError, "address #{text.inspect} is invalid; expected host:port, with an IPv6 " \
                                 "address in brackets: [::1]:#{Limits::PORT_DEFAULT}"
      end

      if token.empty? && !Address.new(host).loopback?
        raise InvalidInputError, "address #{text} cannot be used without a token: set the server's client " \
                                 "token; only loopback addresses work without one"
      end

      Address.new(host, port)
    end

    # Splits an address into its host and port, or returns nil if it is malformed.
    def split(text)
      match = %r{\A(?:\[(?<ip6>[\h:.]+)\]|(?<host>[^\s:\[\],/]+))(?::(?<port>\d{1,5}))?\z}.match(text)
      return if match.nil? || (match[:ip6] && !Address.new(match[:ip6]).ip&.ipv6?)

      [match[:ip6] || match[:host], match[:port]&.to_i || Limits::PORT_DEFAULT]
    end

    def tls_context(tls)
      case tls
      when false, nil then nil
      when OpenSSL::SSL::SSLContext then tls
      when true then verifying
      else verifying(cert_store: Tls.store(tls.to_s))
      end
    end

    def verifying(**trust)
      context = OpenSSL::SSL::SSLContext.new
      # Transport#secure verifies the name after the handshake, because verify_hostname doesn't cover IP
      # addresses.
      context.set_params(verify_mode: OpenSSL::SSL::VERIFY_PEER, verify_hostname: false, **trust)
      context
    end
  end
end
