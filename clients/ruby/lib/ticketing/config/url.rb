# frozen_string_literal: true

module Ticketing
  # Parses a connection URL. Error messages don't quote the URL, because any part could be a misplaced token.
  # @api private
  module Url
    PARAMETERS = %w[fingerprint token_file ca server_name].freeze
    # Matches the UTF-8 bytes of what a URL must escape: #, space, and the control characters C0, DEL and C1.
    FORBIDDEN = /[#\x00-\x20\x7f]|\xc2[\x80-\x9f]/n
    PORTS = (1..65_535)
    private_constant :PARAMETERS, :FORBIDDEN, :PORTS

    class << self
      # @param source [String] where the URL came from, used as the prefix of error messages
      # @return [Target]
      def parse(url, source = "URL")
        refuse("the URL must be a String, not #{url.class}") unless url.is_a?(String)
        check_size(url, source)

        text = Text.cleaned(url)
        naming(source, Text.pasting_hint(text)) { target(text) }
      end

      # Rejects a URL or environment variable that is too long to be valid.
      def check_size(text, source)
        return if text.bytesize <= Limits::SETTING_SIZE_BYTES_MAX

        refuse("#{source}: it is longer than #{Limits::SETTING_SIZE_BYTES_MAX} bytes; " \
               "check where its value comes from")
      end

      # Runs the block. If it raises InvalidInputError, adds `name` before the message and `hint` after it.
      def naming(name, hint = nil)
        yield
      rescue InvalidInputError => e
        raise InvalidInputError, "#{name}: #{e.message}#{hint}", cause: nil
      end

      # @return [Array<Address>] the 1, 3 or 5 addresses in a comma-separated list
      def hosts(list)
        Settings.refuse_semicolons(list)
        addresses = (list.empty? ? [""] : list.split(",", -1)).map { |text| address(Text.trimmed(text)) }
        return addresses if [1, 3, 5].include?(addresses.size)

        refuse("it has #{addresses.size} hosts; expected 1 for a single server, or 3 or 5 for a cluster")
      end

      # @return [String] the validated fingerprint, in lower-case hexadecimal
      def fingerprint(text)
        digits = 2 * Limits::FINGERPRINT_SIZE_BYTES
        return Text.utf8(text.downcase) if text.match?(/\A\h{#{digits}}\z/o)

        refuse("the fingerprint must be #{digits} hexadecimal digits, as printed by the server")
      end

      private

      def target(url)
        has_tls, authority, query = split(url)
        escaped, at, names = authority.rpartition("@")
        token = token(escaped) unless at.empty?
        addresses = hosts(names)
        values = parameters(query)

        if !has_tls && (values[:ca] || values[:server_name])
          refuse("ca and server_name need TLS; start the URL with ticketings://")
        end
        refuse("it contains both a token and token_file; remove one of them") if token && values[:token_file]

        values[:fingerprint] &&= fingerprint(Text.cleaned(values[:fingerprint]))
        values[:server_name] &&= server_name(Text.cleaned(values[:server_name]))
        Target.new(addresses: addresses, token: token, tls: mode(has_tls, values[:ca]), **values)
      end

      def server_name(text)
        return Text.utf8(text) unless text.empty? || Text.characters(text).any? { |one| Text.blank?(one) }

        refuse("server_name is empty or contains whitespace; use a name from the certificate")
      end

      def mode(has_tls, ca_path)
        return "off" unless has_tls

        ca_path ? "ca" : "system"
      end

      # Splits a URL into three values: whether it uses TLS, the `TOKEN@HOSTS` part, and the query string.
      def split(url)
        scheme = %r{\Aticketing(s)?://}i.match(url)
        refuse("it must begin with ticketing://, or with ticketings:// for TLS") unless scheme
        if url.match?(FORBIDDEN)
          refuse("it contains a #, a space or a control character; " \
                 "escape # as %23, a space as %20, and so on")
        end

        rest, _, query = scheme.post_match.partition("?")
        authority, _, path = rest.partition("/")
        refuse("it contains a path; remove it, or escape any / in the token as %2F") unless path.empty?
        [!scheme[1].nil?, authority, query]
      end

      def token(escaped)
        refuse("the token before the @ is empty; add the token, or remove the @") if escaped.empty?
        Settings.check_token(unescaped(escaped, "the token"))
      end

      def address(text)
        host, port = (text.start_with?("[") || text.count(":") > 1 ? ipv6(text) : named(text)).captures
        number = port ? port[/\A\d{1,5}\z/].to_i : Limits::PORT_DEFAULT
        return Address.new(Text.utf8(host), number) if PORTS.cover?(number)

        refuse("a port is invalid; " \
               "expected a number from 1 to #{PORTS.end}, or omit it to use #{Limits::PORT_DEFAULT}")
      end

      def ipv6(text)
        match = /\A\[([\h:.]+)\](?::(.*))?\z/.match(text)
        return match if match && Address.new(match[1]).ip&.ipv6?

        refuse("a host is invalid; " \
               "put IPv6 addresses (and only those) in brackets: [::1]:#{Limits::PORT_DEFAULT}")
      end

      def named(text)
        /\A([A-Za-z0-9._-]+)(?::(.*))?\z/.match(text) or
          refuse("a host is missing or invalid; expected an IP address, or a name made of letters, digits, " \
                 "'.', '-' and '_'")
      end

      def parameters(query)
        query.split("&", -1).each_with_object({}) do |pair, values|
          name, _, value = pair.partition("=")
          unless PARAMETERS.include?(name)
            refuse("unknown parameter; expected one of #{PARAMETERS.join(", ")}. A token goes " \
                   "before @, with any ? escaped as %3F")
          end
          refuse("the parameter #{name} appears twice; remove one") if values.key?(name.to_sym)
          refuse("the parameter #{name} is empty; set a value, or remove it") if value.empty?

          values[name.to_sym] = unescaped(value, "the parameter #{name}")
        end
      end

      def unescaped(text, part)
        refuse("#{part} contains an invalid % escape; write a literal % as %25") if text.match?(/%(?!\h\h)/)
        Text.utf8(text.gsub(/%\h\h/) { |escape| [escape[1, 2]].pack("H*") }) or
          refuse("#{part} must be UTF-8 with no NUL bytes; check its percent-encoding")
      end

      def refuse(message)
        raise InvalidInputError, message
      end
    end
  end
end
