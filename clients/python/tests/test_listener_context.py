"""The listener sees the context variables of the call that it reports, and of no other call."""

import asyncio
import subprocess
import sys
from contextvars import Context, ContextVar

import pytest

import ticketing
from operating import until
from support import PATIENCE, SOURCES
from ticketing import AsyncBroker, Broker, Listener
from ticketing.jobs import run_once

pytestmark = pytest.mark.usefixtures("ticketing_server")

REQUEST: ContextVar[str | None] = ContextVar("request", default=None)
EXPECTED = {
    ("connected", None),
    ("acquired", "a"),
    ("acquired", "b"),
    ("acquire_failed", "again"),
    ("released", "abandon"),
    ("released", "release"),
    ("disconnected", None),
}


class Recorder(Listener):
    def __init__(self) -> None:
        self.seen: set[tuple[str, str | None]] = set()

    def record(self, event: str) -> None:
        self.seen.add((event, REQUEST.get()))
        REQUEST.set("listener")  # No later event may see this.

    def connected(self, address: str) -> None:
        self.record("connected")

    def disconnected(self, address: str, reason: str) -> None:
        self.record("disconnected")

    def acquired(self, keys: object, seconds: float) -> None:
        self.record("acquired")

    def acquire_failed(self, keys: object, error: object, seconds: float) -> None:
        self.record("acquire_failed")

    def released(self, keys: object, outcome: object, seconds: float) -> None:
        self.record("released")


def test_blocking_calls() -> None:
    def main() -> None:
        REQUEST.set("a")
        with Broker.from_env(listener=recorder) as broker:
            first = broker.acquire("a", wait=20, lease=60)
            REQUEST.set("b")
            second = broker.acquire("b", wait=20, lease=60)
            REQUEST.set("again")
            with pytest.raises(ticketing.TimeoutError):
                broker.acquire("a", wait=0, lease=60)
            REQUEST.set("abandon")
            first.abandon()
            REQUEST.set("release")
            second.release()

    recorder = Recorder()
    Context().run(main)
    assert recorder.seen == EXPECTED


def test_tasks_that_share_a_write() -> None:
    async def acquire(broker: AsyncBroker, key: str) -> ticketing.AsyncTicket:
        REQUEST.set(key)
        return await broker.acquire(key, wait=20, lease=60)

    async def main() -> None:
        REQUEST.set("again")
        async with AsyncBroker.from_env(listener=recorder) as broker:
            first, second = await asyncio.gather(acquire(broker, "a"), acquire(broker, "b"))
            with pytest.raises(ticketing.TimeoutError):
                await broker.acquire("a", wait=0, lease=60)
            REQUEST.set("abandon")
            first.abandon()
            REQUEST.set("release")
            await second.release()

    recorder = Recorder()
    asyncio.run(main())
    assert recorder.seen == EXPECTED


def test_the_end_of_a_minimum_hold_belongs_to_no_call() -> None:
    async def main() -> None:
        REQUEST.set("job")
        async with AsyncBroker.from_env(listener=recorder) as broker:
            await run_once(broker, "job", hold_min=2.01)(asyncio.sleep)(0)
            await asyncio.to_thread(until, lambda: ("released", None) in recorder.seen)

    recorder = Recorder()
    asyncio.run(main())
    assert ("released", "job") in recorder.seen


CALLBACKS = """
import contextvars, queue, ticketing

request = contextvars.ContextVar("request", default=None)
request.set("creator")
seen = queue.Queue()
with ticketing.Broker.from_env() as broker:
    ticket = broker.acquire("k", wait=20, lease=3)
    ticket.on_lease_end(lambda: seen.put(request.get()))
    assert seen.get() is None
ticket.on_lease_end(lambda: seen.put(request.get()))
assert seen.get() is None
"""


def test_threads_inherit_no_context_with_the_default_of_free_threaded_builds() -> None:
    program = [sys.executable, "-X", "thread_inherit_context=1", "-c", CALLBACKS]
    subprocess.run(program, cwd=SOURCES, check=True, timeout=3 * PATIENCE)
