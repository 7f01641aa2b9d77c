# frozen_string_literal: true

module Ticketing
  # The client token for a broker's new connections. Only the backend's thread changes it.
  # @api private
  class ClientToken
    # A `token:` argument that knows its file. Like DefaultAddress, it is a String so that it passes through
    # the constructor of a program's subclass.
    class Argument < String
      # @return [String, nil] the absolute path of the token file, or nil if there is none to read again
      attr_reader :path

      # @param text [String]
      # @param path [String, nil]
      def initialize(text, path)
        super(text)
        @path = path
      end
    end

    # @return [String] the token, which is empty if the broker has none
    attr_reader :bytes

    # @param argument [String, nil] the broker's `token:` argument
    def initialize(argument)
      @bytes = Settings.check_token(argument)
      @path = argument.is_a?(Argument) ? argument.path : nil
    end

    # Reads the token file again, if there is one. If that fails, the token stays as it is.
    # @return [void]
    def reload
      @bytes = TokenFile.read_again(@path)&.freeze || @bytes if @path
    end

    # The default output would contain the token.
    # @return [String]
    def inspect = "#<#{self.class}>"
  end
end
