"""A long hold survives an event loop that runs long steps, but not one that hangs."""

from __future__ import annotations

import asyncio
import threading
import time

import pytest

import ticketing
from support import PATIENCE
from ticketing import AsyncBroker, Broker

LEASE_SECONDS = 6
#: As 8 s are to a lease of 30 s.
STEP_SECONDS = 1.6

pytestmark = pytest.mark.ticketing(long_holds=True)


def test_long_steps_keep_the_hold(ticketing_broker: Broker) -> None:
    async def main() -> None:
        threads = set(threading.enumerate())
        async with AsyncBroker.from_env() as broker:
            async with broker.acquire("k", wait=5, lease=LEASE_SECONDS, hold_max=600) as ticket:
                for _ in range(8):
                    time.sleep(STEP_SECONDS)  # noqa: ASYNC251
                    await asyncio.sleep(0)
                    assert ticket.remaining > 0
                with pytest.raises(ticketing.TimeoutError):
                    ticketing_broker.acquire("k", wait=0, lease=1)
        assert set(threading.enumerate()) <= threads

    asyncio.run(main())


def test_a_loop_that_hangs_loses_the_hold(ticketing_broker: Broker) -> None:
    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            ticket = await broker.acquire("k", wait=5, lease=2, hold_max=600)
            with ticketing_broker.acquire("k", wait=PATIENCE, lease=30):
                assert ticket.remaining <= 0
            assert not await ticket.release()

    asyncio.run(main())
