# frozen_string_literal: true

require "scripted"

# Obsolete forms that released programs use.
class DeprecatedTest < Minitest::Test
  def setup
    @was_warning = Warning[:deprecated]
    @locks = Granter.new(2)
  end

  def teardown
    Warning[:deprecated] = @was_warning
  end

  # Releases several locks at once.
  def use_release_queue_limit
    Ticketing.open(@locks.address, release_queue_limit: 1) do |broker|
      Array.new(8) { |index| broker.acquire("key-#{index}", wait: 5, lease: 30) }.each(&:abandon)
    end
    @locks.close
    assert_empty @locks.held
  end

  def test_the_release_queue_limit_has_no_effect
    Warning[:deprecated] = false
    assert_silent { use_release_queue_limit }
  end

  def test_the_release_queue_limit_warns_a_program_that_asks_for_deprecations
    Warning[:deprecated] = true
    assert_output("", /release_queue_limit: is deprecated/) { use_release_queue_limit }
  end
end
