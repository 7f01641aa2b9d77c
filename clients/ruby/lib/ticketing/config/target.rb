# frozen_string_literal: true

require "openssl"

module Ticketing
  # The connection settings from a URL or the environment, before any token or CA file is read. See
  # BEHAVIOUR.md, "URL and environment".
  # @api private
  class Target
    # Used if the environment has no address. An equal address that it does have is a different object.
    DEFAULT_ADDRESSES = [Address.new("127.0.0.1", Limits::PORT_DEFAULT)].freeze

    # @return [Hash] the settings that are present. The possible keys are :addresses, :tls ("off", "system",
    #   "ca" or "insecure"), :fingerprint, :token, :token_file, :ca, :server_name and :context (the program's
    #   own SSLContext)
    attr_reader :values

    def initialize(**values)
      @values = values.compact.freeze
    end

    def [](name) = values[name]

    # @return [Array<String>] the addresses for Broker.new
    def addresses
      texts = self[:addresses].map(&:to_s)
      self[:addresses].equal?(DEFAULT_ADDRESSES) ? [DefaultAddress.new(texts.first)] : texts
    end

    # Returns a copy that includes the `token:` and `tls:` arguments of from_url. Raises on a conflict.
    def beside(token, context)
      token &&= Settings.check_token(token)
      if token && (self[:token_file] || values.fetch(:token, token) != token)
        refuse("the token argument contradicts the token or token_file in the URL; remove one of them")
      end
      check_context(context) unless context.nil?

      Target.new(**values, token: token || self[:token], context: context)
    end

    # Checks that the settings are consistent. Settings checks this too, but its messages can quote an
    # address, which might be a misplaced token.
    def check
      if addresses.size > 1 && !self[:fingerprint]
        refuse("a cluster needs its fingerprint: add ?fingerprint=HEX to the URL, or set " \
               "TICKETING_FINGERPRINT for from_env")
      elsif addresses.size == 1 && self[:fingerprint]
        refuse("a single server has no fingerprint; remove it, or list all nodes of the cluster")
      elsif !self[:token] && !self[:token_file] && !self[:addresses].all?(&:loopback?)
        refuse("a remote host needs the server's client token; put TOKEN@ before the " \
               "hosts in the URL, add token_file=PATH, or set TICKETING_TOKEN for from_env")
      end
      self
    end

    # Validates the settings, and reads the token file if there is one.
    # @return [Hash] the keyword arguments for Broker.new
    def settings
      check
      path = self[:token_file]
      token = path ? TokenFile.read(path) : self[:token]
      # Broker.new strips one trailing newline. This token is already stripped, so append a newline to keep it
      # from being stripped twice.
      token &&= ClientToken::Argument.new("#{token}\r\n", path && TokenFile.lasting_path(path))
      { token: token, tls: trust, **values.slice(:fingerprint, :server_name) }
    end

    # Hides all values, because any of them could be a misplaced token.
    def inspect = "#<#{self.class}>"

    private

    def check_context(context)
      unless context.is_a?(OpenSSL::SSL::SSLContext)
        refuse("with a URL, tls: must be an OpenSSL::SSL::SSLContext, not #{context.class}; ticketings:// " \
               "turns TLS on, and its ca parameter sets the CA file")
      end
      return if self[:tls] == "system"

      refuse("the tls argument contradicts the URL; remove it, or use ticketings:// without ca")
    end

    def trust
      return self[:context] || self[:ca] || self[:tls] == "system" unless self[:tls] == "insecure"

      context = OpenSSL::SSL::SSLContext.new
      context.set_params(verify_mode: OpenSSL::SSL::VERIFY_NONE, verify_hostname: false)
      context
    end

    def refuse(message)
      raise InvalidInputError, message
    end
  end
end
