# frozen_string_literal: true

require "support"
require "ticketing/testing"

# A thread or fiber that resumes long after its grant begins no work on a lease that is too short.
class LateCallerTest < Minitest::Test
  include Ticketing::TestHelper

  DELAY_SECONDS = 1.1

  def test_a_delay_that_uses_up_the_lease_or_what_the_budget_leaves_of_it
    wakes_late = TracePoint.new(:return) { sleep(DELAY_SECONDS) }
    Ticketing.from_url(ticketing_server.url) do |broker|
      [{ lease: 1 }, { lease: 250, budget: 249 }].each do |terms|
        assert_raises(Ticketing::InsufficientLeaseError) do
          wakes_late.enable(target: Ticketing::Call.instance_method(:wait)) do
            broker.acquire("k", wait: Server::TIMEOUT, **terms) { flunk "the work has begun" }
          end
        end
        assert broker.acquire("k", wait: Server::TIMEOUT, lease: 30).release
      end
    end
  end
end
