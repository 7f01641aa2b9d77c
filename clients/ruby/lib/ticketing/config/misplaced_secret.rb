# frozen_string_literal: true

module Ticketing
  # Detects a private key that was given where a file path is expected.
  # @api private
  module MisplacedSecret
    # `-----BEGIN` in plain text, and in Base64 at each of the three possible byte alignments.
    PEM_MARKS = Regexp.union("-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO")
    # What an error message shows in place of a path that looks like a secret.
    HIDDEN = "(hidden: looks like PEM text, but a path is expected)"

    # Call this before opening the file, because the system's error message would reveal the path.
    # @return [Boolean] whether the path doesn't exist and looks like the content of a key file
    def self.match?(path)
      text = path.dup.force_encoding(Encoding::UTF_8).scrub
      has_pem = text.gsub(/[[:space:]]/, "").match?(PEM_MARKS)
      has_pem && (text.include?("\0") || !File.exist?(path))
    end
  end
  private_constant :MisplacedSecret
end
