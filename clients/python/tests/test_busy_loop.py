"""A long hold survives an event loop that runs long steps or has no free executor thread."""

import asyncio
import contextlib
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
import uvloop

import ticketing
from support import PATIENCE
from ticketing import AsyncBroker, Broker
from ticketing.testing import DevServer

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


@pytest.mark.ticketing(long_holds=True, tls=True)
@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_nothing_waits_for_a_thread_of_the_default_executor(
    new_loop: Callable[[], asyncio.AbstractEventLoop], ticketing_server: DevServer
) -> None:
    async def renewed(ticket: ticketing.AsyncTicket) -> None:
        first = ticket.valid_before
        while ticket.valid_before <= first:
            await asyncio.sleep(0.01)

    async def main() -> None:
        url = ticketing_server.url.replace("127.0.0.1", "localhost")  # The name needs a lookup.
        assert "localhost" in url
        async with AsyncBroker.from_url(url) as broker:
            ticket = await broker.acquire("k", wait=PATIENCE, lease=LEASE_SECONDS, hold_max=600)
            await renewed(ticket)
            # Now the loop runs one long step, so only the renewal thread can move the end.
            before = ticket.valid_before
            while ticket.valid_before <= before:
                assert ticket.remaining > 0
                time.sleep(0.01)  # noqa: ASYNC251
            assert await ticket.release() is True

    done = threading.Event()
    with contextlib.closing(new_loop()) as loop, ThreadPoolExecutor(1) as executor:
        loop.set_default_executor(executor)
        executor.submit(done.wait)
        try:
            loop.run_until_complete(asyncio.wait_for(main(), 2 * PATIENCE))
        finally:
            done.set()
