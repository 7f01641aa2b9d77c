# frozen_string_literal: true

module Ticketing
  # Removes the stray blanks and quotes that editors, shells and env files leave in settings. The input
  # doesn't have to be valid UTF-8.
  # @api private
  module Text
    # The code points of white space, control characters and invisible characters.
    BLANKS = [0x01..0x20, 0x7F..0xA0, 0xAD..0xAD, 0x34F..0x34F, 0x61C..0x61C, 0x115F..0x1160, 0x1680..0x1680,
              0x180E..0x180E, 0x2000..0x200F, 0x2028..0x202F, 0x205F..0x206F, 0x3000..0x3000, 0x3164..0x3164,
              0xFEFF..0xFEFF, 0xFFA0..0xFFA0, 0xFFF9..0xFFFB, 0xE0000..0xE007F].freeze
    CURLY = (0x2018..0x201F) # The code points of typographic quotes.
    QUOTE_PAIRS = [['"', '"'], ["'", "'"], %W[\u201C \u201D], %W[\u2018 \u2019]].freeze
    private_constant :BLANKS, :CURLY, :QUOTE_PAIRS

    module_function

    # Removes leading and trailing blanks.
    def trimmed(text)
      all = characters(text)
      all.shift while all.any? && blank?(all.first)
      all.pop while all.any? && blank?(all.last)
      all.join.b
    end

    # Trims the text. If it is then enclosed in quotes, removes that pair and trims again.
    def cleaned(text)
      bytes = trimmed(text)
      first, *inner, last = characters(bytes)
      QUOTE_PAIRS.include?([first, last]) ? trimmed(inner.join) : bytes
    end

    # Returns a suffix for an error message that points out the text's first blank or curly quote, or nil.
    def pasting_hint(text)
      found = characters(text).select(&:valid_encoding?).find { |one| blank?(one) || CURLY.cover?(one.ord) }
      found && format("; it has the character U+%04X, which may come from pasting: remove it", found.ord)
    end

    def blank?(character)
      character.valid_encoding? && BLANKS.any? { |range| range.cover?(character.ord) }
    end

    # Splits the text into UTF-8 characters. Each invalid byte becomes a separate element.
    def characters(text)
      text.dup.force_encoding(Encoding::UTF_8).chars
    end

    # @return [String, nil] the text converted to UTF-8, or nil if conversion fails. Binary and UTF-8 Strings
    #   aren't validated
    def transcoded(text)
      return text if text.encoding == Encoding::UTF_8
      return text.dup.force_encoding(Encoding::UTF_8) if text.encoding == Encoding::BINARY

      text.encode(Encoding::UTF_8)
    rescue EncodingError
      nil
    end

    # @return [String, nil] the bytes as a UTF-8 String, or nil if they are invalid or contain a NUL
    def utf8(bytes)
      text = bytes.dup.force_encoding(Encoding::UTF_8)
      text if text.valid_encoding? && !text.include?("\0")
    end
  end
end
