# frozen_string_literal: true

require "socket"

module Ticketing
  # The name under which operators see a broker. BEHAVIOUR.md, "Client name".
  # @api private
  module ClientName
    VARIABLE = "TICKETING_CLIENT_NAME"

    class << self
      # Takes the name from the client_name option, then from TICKETING_CLIENT_NAME, then from the default.
      # @param option [String, nil]
      # @return [Proc] returns the client name's bytes, or nil if the name is "off". It is a Proc because
      #   the default has the process id, which changes in a fork
      def choose(option)
        given = option.nil? ? variable(ENV) : option
        return default if given.nil?

        name = check(given, "client_name")
        -> { name }
      end

      # @param environment [ENV, Hash{String => String}]
      # @return [String, nil] the validated value of TICKETING_CLIENT_NAME. Quotes and blanks are left in,
      #   because `choose` removes them and must do so only once
      def variable(environment)
        environment[VARIABLE]&.b&.tap { |bytes| check(bytes, VARIABLE) }
      end

      private

      # @return [String, nil] the bytes of the name, or nil for "off"
      def check(value, source)
        refuse("#{source} is a #{value.class}, not a String") unless value.is_a?(String)

        text = Text.transcoded(value)
        refuse("#{source} is not valid Unicode") unless text&.valid_encoding?
        if text.include?("://")
          refuse("#{source} looks like a URL, which may contain a token, and names are logged")
        end

        name = Text.cleaned(text).freeze
        size = name.bytesize
        refuse("#{source} has #{size} bytes") unless size.between?(1, Limits::CLIENT_NAME_SIZE_BYTES_MAX)
        name unless name.casecmp?("off")
      end

      def refuse(problem)
        raise InvalidInputError, "#{problem}; use a name of 1 to #{Limits::CLIENT_NAME_SIZE_BYTES_MAX} " \
                                 'bytes of UTF-8, or "off" to send no name'
      end

      # @return [Proc]
      def default
        host = cut(part { Socket.gethostname }, Limits::CLIENT_NAME_HOST_SIZE_BYTES_MAX)
        program = part { File.basename(program_path) }
        -> { cut("#{host}/#{Process.pid}/#{program}", Limits::CLIENT_NAME_SIZE_BYTES_MAX).b }
      end

      # Prefers $PROGRAM_NAME, which `bundle exec` sets to the script that it loads. Other programs set it to
      # a process title that may contain their arguments, so it is used only if it names a file.
      # @return [String] the script, or the interpreter if there is none
      def program_path
        path = $PROGRAM_NAME
        path = bundled_script || Process.argv0 unless File.file?(path)
        %w[-e -].include?(path) ? RUBY_ENGINE : path.to_s
      end

      # @return [String, nil] the script that `bundle exec` loaded, in which case Process.argv0 is Bundler
      def bundled_script
        paths = Thread.main.backtrace_locations.to_a.filter_map(&:path)
        paths.each_cons(2).find { |_, loader| loader.end_with?("/bundler/cli/exec.rb") }&.first
      end

      # @return [String] the block's value as valid UTF-8, or "-" if it is empty or a system call fails
      def part
        text = yield.dup.force_encoding(Encoding::UTF_8).scrub("?")
        text.empty? ? "-" : text
      rescue SystemCallError
        "-"
      end

      # @return [String] the text, truncated to at most size_bytes without splitting a character
      def cut(text, size_bytes)
        text.byteslice(0, size_bytes).scrub("")
      end
    end
  end
end
