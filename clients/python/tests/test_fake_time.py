"""Waits and leases run in real time while a program's test fakes the clocks."""

import asyncio
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager

import freezegun
import pytest
import time_machine

import ticketing
from support import PATIENCE, SOURCES
from ticketing import AsyncBroker, Broker

Fake = Callable[[], AbstractContextManager[object]]

pytestmark = [pytest.mark.ticketing(long_holds=True), pytest.mark.usefixtures("ticketing_server")]
each_tool = pytest.mark.parametrize(
    "fake",
    [
        pytest.param(lambda: freezegun.freeze_time("2099-01-01"), id="freezegun"),
        pytest.param(lambda: time_machine.travel("2099-01-01", tick=False), id="time-machine"),
    ],
)


async def patiently[T](work: Awaitable[T]) -> T:
    """Like asyncio.wait_for(), which needs the loop's clock."""
    task = asyncio.ensure_future(work)
    timer = threading.Timer(PATIENCE, task.get_loop().call_soon_threadsafe, [task.cancel])
    timer.start()
    try:
        return await task
    finally:
        timer.cancel()


@each_tool
def test_a_blocking_hold_lasts_until_its_bound(fake: Fake) -> None:
    ended = threading.Event()
    with Broker.from_env() as broker:
        ticket = broker.acquire("k", wait=5, lease=3, hold_max=4)
        bound = time.monotonic() + 4
        ticket.on_lease_end(ended.set)
        with fake():
            assert 0 < ticket.remaining <= 3
            assert 0 < ticket.valid_before - time.monotonic() <= 3
            assert ended.wait(PATIENCE)
            assert ticket.remaining <= 0
        assert bound - 0.9 < ticket.valid_before <= bound
        ticket.release()


@each_tool
def test_an_asyncio_hold_lasts_until_its_bound(fake: Fake) -> None:
    async def main() -> None:
        ended = asyncio.Event()
        async with AsyncBroker.from_env() as broker:
            ticket = await broker.acquire("k", wait=5, lease=3, hold_max=4)
            first_end = ticket._grant.valid_before()
            ticket.on_lease_end(ended.set)
            with pytest.raises(ticketing.TimeoutError):
                await broker.acquire("k", wait=0, lease=3)
            await ended.wait()
            assert ticket._grant.valid_before() == pytest.approx(first_end + 1, abs=0.01)
            await ticket.release()

    with fake():
        asyncio.run(patiently(main()))


@each_tool
def test_a_wait_without_a_server_ends(fake: Fake) -> None:
    async def main(address: str) -> None:
        async with AsyncBroker(address) as broker:
            await broker.acquire("k", wait=1, lease=3)

    with socket.socket() as refusing, fake():
        refusing.bind(("127.0.0.1", 0))
        address = "{}:{}".format(*refusing.getsockname())
        with pytest.raises(ticketing.NotConnectedError):
            asyncio.run(patiently(main(address)))


IMPORTS_LATE = """
import freezegun
with freezegun.freeze_time("2001-01-01") as clock:
    import ticketing
    with ticketing.Broker.from_env() as broker, broker.acquire("k", wait=5, lease=200):
        clock.tick(3600)
"""


def test_an_import_while_time_is_frozen() -> None:
    environment = {**os.environ, "PYTHONPATH": str(SOURCES)}
    command = [sys.executable, "-c", IMPORTS_LATE]
    subprocess.run(command, env=environment, check=True, timeout=PATIENCE)
