# frozen_string_literal: true

module Ticketing
  # Text as editors, shells and env files leave it. It is taken as bytes, so that none is invalid.
  # @api private
  module Text
    BOM = "\uFEFF".b.freeze
    # White space, controls and characters without a shape.
    BLANKS = [0x01..0x20, 0x7F..0xA0, 0xAD..0xAD, 0x34F..0x34F, 0x61C..0x61C, 0x115F..0x1160, 0x1680..0x1680,
              0x180E..0x180E, 0x2000..0x200F, 0x2028..0x202F, 0x205F..0x206F, 0x3000..0x3000, 0x3164..0x3164,
              0xFEFF..0xFEFF, 0xFFA0..0xFFA0, 0xFFF9..0xFFFB, 0xE0000..0xE007F].freeze
    CURLY = (0x2018..0x201F) # Quotes.
    QUOTE_PAIRS = [['"', '"'], ["'", "'"], %W[\u201C \u201D], %W[\u2018 \u2019]].freeze
    private_constant :BLANKS, :CURLY, :QUOTE_PAIRS

    module_function

    # Removes one pair of quotes.
    def unquoted(bytes)
      bytes[/\A(["'])(.*)\1\z/m, 2] || bytes
    end

    # Removes outer blanks.
    def trimmed(text)
      all = characters(text)
      all.shift while all.any? && blank?(all.first)
      all.pop while all.any? && blank?(all.last)
      all.join.b
    end

    # Removes outer blanks, one pair of quotes, and the blanks inside it.
    def cleaned(text)
      bytes = trimmed(text)
      first, *inner, last = characters(bytes)
      QUOTE_PAIRS.include?([first, last]) ? trimmed(inner.join) : bytes
    end

    # Returns the end of a message that names the first blank or curly quote, if there is one.
    def pasting_hint(text)
      found = characters(text).select(&:valid_encoding?).find { |one| blank?(one) || CURLY.cover?(one.ord) }
      found && format("; it has the character U+%04X, which may come from pasting: remove it", found.ord)
    end

    def blank?(character)
      character.valid_encoding? && BLANKS.any? { |range| range.cover?(character.ord) }
    end

    # A byte that is no UTF-8 is a character of its own.
    def characters(text)
      text.dup.force_encoding(Encoding::UTF_8).chars
    end

    # @return [String, nil] a program's String as UTF-8, which may be invalid. nil if it cannot be converted
    def transcoded(text)
      return text if text.encoding == Encoding::UTF_8
      return text.dup.force_encoding(Encoding::UTF_8) if text.encoding == Encoding::BINARY

      text.encode(Encoding::UTF_8)
    rescue EncodingError
      nil
    end

    # @return [String, nil] nil unless the bytes are UTF-8 without a zero
    def utf8(bytes)
      text = bytes.dup.force_encoding(Encoding::UTF_8)
      text if text.valid_encoding? && !text.include?("\0")
    end
  end
end
