# frozen_string_literal: true

module Ticketing
  # Text as editors, shells and env files leave it. It is taken as bytes, so that none is invalid.
  # @api private
  module Text
    BOM = "\uFEFF".b.freeze

    module_function

    # Removes one pair of quotes.
    def unquoted(bytes)
      bytes[/\A(["'])(.*)\1\z/m, 2] || bytes
    end

    # Removes a byte order mark, outer white space and one pair of quotes. String#strip would remove
    # zeros too.
    def trimmed(text)
      bytes = text.b.delete_prefix(BOM)
      first = bytes.index(/\S/)
      first ? unquoted(bytes[first..bytes.rindex(/\S/)]) : "".b
    end

    # @return [String, nil] nil unless the bytes are UTF-8 without a zero
    def utf8(bytes)
      text = bytes.dup.force_encoding(Encoding::UTF_8)
      text if text.valid_encoding? && !text.include?("\0")
    end
  end
end
