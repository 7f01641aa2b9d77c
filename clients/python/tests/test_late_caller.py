"""A caller that resumes long after its grant begins no work on a lease that is too short."""

import asyncio
import time
from typing import Any

import pytest

from support import PATIENCE
from ticketing import AsyncBroker, Broker, InsufficientLeaseError
from ticketing._api.waiter import Waiter
from ticketing._core.acquire import AcquireCall

DELAY_SECONDS = 1.1
#: What the error says, by the call's budget.
MESSAGES = {
    0: "^the lease ran out before this process could use the lock, as after a pause; retry",
    249: "^the lock was granted with too little lease left",
}

#: The delay uses up the whole lease, or what the budget leaves of it.
pytestmark = pytest.mark.parametrize(("lease", "budget"), [(1, 0), (250, 249)])


def test_a_task_behind_a_long_step_of_the_loop(
    ticketing_broker: Broker, monkeypatch: pytest.MonkeyPatch, lease: int, budget: int
) -> None:
    end = AcquireCall.end

    def end_behind_a_step(*arguments: Any) -> None:
        asyncio.get_running_loop().call_soon(time.sleep, DELAY_SECONDS)
        end(*arguments)

    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            with pytest.raises(InsufficientLeaseError, match=MESSAGES[budget]):
                async with broker.acquire("k", wait=PATIENCE, lease=lease, budget=budget):
                    pytest.fail("the work has begun")

    with monkeypatch.context() as patch:
        patch.setattr(AcquireCall, "end", end_behind_a_step)
        asyncio.run(main())
    assert ticketing_broker.acquire("k", wait=PATIENCE, lease=30).release()


def test_a_thread_or_greenlet_that_wakes_late(
    ticketing_broker: Broker, monkeypatch: pytest.MonkeyPatch, lease: int, budget: int
) -> None:
    wait = Waiter[object].wait

    def wake_late(*arguments: Any) -> object:
        outcome = wait(*arguments)
        time.sleep(DELAY_SECONDS)
        return outcome

    with monkeypatch.context() as patch:
        patch.setattr(Waiter, "wait", wake_late)
        with pytest.raises(InsufficientLeaseError, match=MESSAGES[budget]):
            with ticketing_broker.acquire("k", wait=PATIENCE, lease=lease, budget=budget):
                pytest.fail("the work has begun")
    assert ticketing_broker.acquire("k", wait=PATIENCE, lease=30).release()
