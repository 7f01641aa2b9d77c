# frozen_string_literal: true

module Ticketing
  # The fencing domain of a token. Never compare tokens of two domains.
  class Domain
    # @return [String, nil] the cluster's 32-byte fingerprint, nil for a single server
    attr_reader :fingerprint

    # @param fingerprint [String, nil]
    def initialize(fingerprint = nil)
      @fingerprint = fingerprint&.dup&.freeze
      freeze
    end

    # Whether tokens of both domains may be compared.
    def ==(other)
      other.is_a?(Domain) && other.fingerprint == fingerprint
    end
    alias eql? ==

    def hash
      fingerprint.hash
    end

    # @return [String] "single", or the fingerprint in hexadecimal digits
    def to_s
      fingerprint ? fingerprint.unpack1("H*") : "single"
    end
  end
end
