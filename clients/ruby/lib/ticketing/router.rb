# frozen_string_literal: true

module Ticketing
  # Chooses the link for a request, and says why there is none. Requests stay on one link as long as it serves
  # them, so that they keep their order. No I/O.
  # @api private
  class Router
    NO_ANSWER = "no answer yet; check the address, and that both sides use TLS or neither"
    private_constant :NO_ANSWER

    # Whether the token was refused in the last handshake that got a verdict.
    attr_writer :refused

    def initialize(links, token)
      @token_has_colon = token.include?(":")
      @links = links
      @leader = nil
      @turn = 0 # The position of the link that took the last request, or of the next one in turn.
      @current = nil # The result of #choose, until something changes.
      @last_failure = nil
      @refused = false
    end

    # Returns the leader's link if it is usable, otherwise the one whose turn it is. nil if none is usable.
    def choose
      return @current if @current

      @current = choose_besides([])
    end

    # Like #choose, but prefers a link without an unanswered attempt, and then that with the oldest one.
    # silent has the sessions in the order of the attempts.
    def choose_besides(silent)
      chosen = @links.rotate(@turn).select(&:usable?).min_by do |link|
        [silent.index(link.session) || -1, link.slot == @leader ? 0 : 1]
      end
      @current = nil
      @turn = @links.index(chosen) if chosen
      chosen
    end

    def any_usable?
      @links.any?(&:usable?)
    end

    # Gives a link the slot of its hello, unless a usable link has it.
    def claim(link, slot)
      link.slot = nil
      other = with_slot(slot)
      if other&.usable?
        raise Wire::ProtocolError, "handshake: #{link.address} and #{other.address} both have slot " \
                                   "#{slot}; give the address of each node once"
      end

      other&.slot = nil
      link.slot = slot
    end

    # Sets the leader's slot, and hurries the links that may lead to it. NO_SLOT means that none is known.
    def leader=(slot)
      @leader = slot == Wire::NO_SLOT ? nil : slot
      @current = nil
      return if @leader.nil? || with_slot(slot)&.usable?

      @links.each { |link| link.hurry if link.slot == slot || !link.had_hello? }
    end

    # Sends no more requests over a link that does not serve them.
    def pass_over(link)
      @leader = nil if link.slot == @leader
      @turn = (@turn + 1) % @links.size if link.equal?(@links[@turn])
      @current = nil
    end

    def link_usable
      @refused = false
      @current = nil # It can be the leader's.
    end

    # Records a lost connection or a failed attempt to connect.
    def link_ended(link)
      @last_failure = "#{link.address}: #{link.failure}"
      pass_over(link)
    end

    # Returns the error of a call that found no usable link.
    def unreachable
      return unauthorized if @refused

      delays = @links.filter_map { |link| "#{link.address}: #{link.delay}" if link.delay }
      NotConnectedError.new("no server could be reached: #{joined([@last_failure, *delays])}")
    end

    # Returns the error of a call whose last answer named this leader, or NO_SLOT.
    def leaderless(slot)
      return unreachable unless any_usable? # The last answer is out of date, and would hide the cause.

      known = with_slot(slot)
      missing = (known ? [known] : @links).reject(&:usable?)
      return NoLeaderError.new if slot == Wire::NO_SLOT || missing.empty?

      reason = joined(missing.flat_map { |link| [link.failure, link.delay] })
      addresses = missing.map { |link| link.address.to_s }.join(" or ")
      NotConnectedError.new("the leader (slot #{slot}) at #{addresses} cannot be reached: #{reason}")
    end

    private

    def unauthorized
      error = UnauthorizedError.new
      return error unless @token_has_colon

      error.exception("#{error.message}; the token has a colon, and a URL takes no user name: " \
                      "write ticketing://TOKEN@HOST")
    end

    def with_slot(slot)
      @links.find { |link| link.slot == slot }
    end

    def joined(reasons)
      reasons.any? ? reasons.compact.uniq.join("; ") : NO_ANSWER
    end
  end
end
