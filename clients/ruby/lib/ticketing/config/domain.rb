# frozen_string_literal: true

module Ticketing
  # Identifies where a fencing token came from: a particular cluster, or a single server. Never compare
  # fencing tokens from different domains.
  class Domain
    # @return [String, nil] the cluster's 32-byte fingerprint, nil for a single server
    attr_reader :fingerprint

    # @param fingerprint [String, nil] the cluster's 32-byte fingerprint, or nil for a single server
    def initialize(fingerprint = nil)
      @fingerprint = fingerprint&.dup&.freeze
      freeze
    end

    # Whether both domains have the same fingerprint. All single servers' domains are equal, but never compare
    # fencing tokens from two single servers.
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
