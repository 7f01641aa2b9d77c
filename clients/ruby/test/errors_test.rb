# frozen_string_literal: true

require "world"

# All clients agree on the errors after which a program may try again, and on what they name.
class ErrorsTest < Minitest::Test
  CASES = JSON.parse(File.read(File.join(Server::VECTORS, "inputs/errors.json")))

  def test_every_error_says_whether_it_is_retryable
    kinds = Ticketing.constants.map { |name| Ticketing.const_get(name) }.grep(Class)
    answers = kinds.select { |kind| kind < Ticketing::Error }.to_h do |kind|
      [kind.name, (kind == Ticketing::RejectedError ? kind.new(6) : kind.new).retryable?]
    end
    assert_equal(CASES.to_h { |entry| ["Ticketing::#{entry["error"]}Error", entry["retryable"]] }, answers)
  end

  def test_a_full_broker_names_its_option
    world = World.single(pending_limit: 1)
    world.acquire("k")
    assert_includes world.acquire("k").outcome.message, "raise its limit with pending_limit"
  end
end
