# frozen_string_literal: true

module Ticketing
  # Reads the environment variables that configure a connection. Error messages don't quote their values,
  # which may contain a token.
  # @api private
  module Environment
    URL = "TICKETING_URL"
    # The variables other than TICKETING_URL, keyed by the Target setting that each one provides.
    NAMES = {
      addresses: "TICKETING_ADDRESSES", fingerprint: "TICKETING_FINGERPRINT", token: "TICKETING_TOKEN",
      token_file: "TICKETING_TOKEN_FILE", tls: "TICKETING_TLS", ca: "TICKETING_TLS_CA",
      server_name: "TICKETING_TLS_SERVER_NAME"
    }.freeze
    # The settings whose values keep their surrounding white space and quotes.
    VERBATIM = %i[token token_file ca].freeze
    DEFAULTS = { addresses: Target::DEFAULT_ADDRESSES, tls: "off" }.freeze
    private_constant :VERBATIM, :DEFAULTS

    class << self
      # @return [Target] the combined settings of TICKETING_URL and the other variables
      def read(environment)
        url = environment[URL]&.then { |text| url(text) }
        given = NAMES.to_h { |key, name| [key, environment[name]&.then { |text| value(key, text) }] }.compact
        check_exclusions(given)
        check_agreement(url, given) if url

        values = DEFAULTS.merge(given, url&.values || {})
        values[:tls] = "ca" if values[:ca]
        if values[:server_name] && values[:tls] == "off"
          refuse("#{NAMES[:server_name]} needs TLS; unset it, or set #{NAMES[:tls]} or #{NAMES[:ca]}")
        end

        Target.new(**values)
      end

      private

      def url(text)
        Url.check_size(text, URL)
        check_present(URL, Text.cleaned(text))
        Url.parse(text, URL)
      end

      def value(key, text)
        Url.check_size(text, NAMES[key])
        text = Text.cleaned(text) unless VERBATIM.include?(key)
        check_present(NAMES[key], text)
        check_no_url(NAMES[key], text) unless key == :token

        Url.naming(NAMES[key]) do
          case key
          when :addresses then addresses(text)
          when :fingerprint then Url.fingerprint(text)
          when :token then Settings.check_token(text)
          when :tls then mode(text)
          else Text.utf8(text) || text # UTF-8 in any locale, to be comparable with a value from the URL.
          end
        end
      end

      def check_present(name, text)
        refuse("#{name} is empty; set a value, or unset it") if text.empty?
      end

      def check_no_url(name, text)
        refuse("#{name} is a URL; set #{URL} instead") if text.b.include?("://")
      end

      def addresses(text)
        refuse("an address must be host:port, not a URL; set #{URL} instead") if text.include?("@")
        Url.hosts(text)
      end

      def mode(text)
        %w[off system insecure].find { |mode| mode == text.downcase } or
          refuse("it must be off, system or insecure; for a CA file, set #{NAMES[:ca]}")
      end

      def check_exclusions(given)
        [%i[token token_file], %i[tls ca]].each do |one, other|
          next unless given[one] && given[other]

          refuse("#{NAMES[one]} and #{NAMES[other]} are both set; unset one of them")
        end
      end

      def check_agreement(url, given)
        key, = given.find { |name, value| excludes?(url, name) || differ?(url[name], value) }
        refuse("#{NAMES[key]} contradicts #{URL}; unset one of them") if key
      end

      def excludes?(url, key)
        case key
        when :token then url[:token_file]
        when :token_file then url[:token]
        when :ca, :server_name then url[:tls] == "off"
        end
      end

      def differ?(one, other)
        one.is_a?(Array) ? one.tally != other.tally : one && one != other
      end

      def refuse(message)
        raise InvalidInputError, message
      end
    end
  end
end
