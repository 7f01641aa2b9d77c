"""No caller hangs or is misled, whatever happens to the broker's thread or to the clocks."""

import asyncio
import dataclasses
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

import ticketing
from lock_server import LockServer, serve_locks
from scripted import QUICK, QuickAsyncBroker, QuickBroker
from support import PATIENCE, SOURCES, World
from ticketing._core.lease import Grant
from ticketing._core.lease_end import LeaseEnd
from ticketing._core.session import Session


@pytest.fixture
def locks() -> Iterator[LockServer]:
    with serve_locks() as server:
        yield server


class HastyBroker(ticketing.Broker):
    _timing = dataclasses.replace(
        QUICK, answer_grace=0.1, release_window=0.1, close_drain=0.1, caller_margin=0.1
    )


def test_calls_end_while_the_thread_is_stuck(locks: LockServer) -> None:
    may_go_on = threading.Event()

    def stick() -> None:
        may_go_on.wait(PATIENCE)

    with HastyBroker(locks.address) as broker, ThreadPoolExecutor() as pool:
        ticket = broker.acquire("k", wait=5, lease=30)
        sent = pool.submit(broker.acquire, "k", wait=1, lease=30)
        locks.expect("k", 2)
        broker._backend.post(stick)
        with pytest.raises(ticketing.NotConnectedError, match="thread has not answered"):
            broker.acquire("never-sent", wait=1, lease=30)
        with pytest.raises(ticketing.IndeterminateError):
            sent.result(PATIENCE)
        with pytest.raises(ticketing.ReleaseUnconfirmedError):
            ticket.release()
        with pytest.raises(ticketing.NotConnectedError):
            broker.ready(0)
        may_go_on.set()
        locks.expect_free()
        may_go_on.clear()
        broker._backend.post(stick)
        broker.close()
        assert not broker._backend.ended
        may_go_on.set()
    broker._backend._thread.join(PATIENCE)


def fail(*_: object) -> None:
    raise MemoryError


def test_a_thread_that_dies_fails_its_calls(
    locks: LockServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    with QuickBroker(locks.address) as broker:
        broker.ready(PATIENCE)
        monkeypatch.setattr(Session, "acquire", fail)
        with pytest.raises(ticketing.IndeterminateError):
            broker.acquire("k", wait=200, lease=30)
        with pytest.raises(ticketing.ClosedError, match="stopped after MemoryError"):
            broker.acquire("k", wait=200, lease=30)


def test_an_unexpected_error_in_the_loop_fails_the_calls(
    locks: LockServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        async with QuickAsyncBroker(locks.address) as broker:
            await broker.ready(PATIENCE)
            monkeypatch.setattr(Session, "acquire", fail)
            with pytest.raises(ticketing.IndeterminateError):
                await asyncio.wait_for(broker.acquire("k", wait=200, lease=30), PATIENCE)
            with pytest.raises(ticketing.ClosedError, match="stopped after MemoryError"):
                await broker.ready(1)

    asyncio.run(main())


DROPS = """
import sys, ticketing
with ticketing.Broker(sys.argv[1]) as broker:
    for _ in range(2):
        token = broker.acquire("order\\u202e", wait=5, lease=30).token
"""


def test_a_dropped_ticket_warns_by_default(locks: LockServer) -> None:
    command = [sys.executable, "-c", DROPS, locks.address]
    environment = {**os.environ, "PYTHONPATH": str(SOURCES), "PYTHONWARNINGS": ""}
    errors = subprocess.run(
        command, env=environment, capture_output=True, text=True, check=True, timeout=PATIENCE
    ).stderr
    assert errors.count("<string>:5: RuntimeWarning: <Ticket ('order\\u202e',)") == 2
    assert "use a with block" in errors


def granted(world: World, suspension: float = 0, budget: float = 0) -> object:
    call = world.acquire("k", lease=30, budget=budget)
    connection, request = world.one()
    world.lead += suspension
    world.reply(connection, "A", request.request_id, 7)
    return call.outcome


def test_a_suspension_moves_the_end_of_the_lease_earlier_and_never_later() -> None:
    world = World().up()
    world.lead += 100  # Before the request.
    grant = granted(world)
    assert isinstance(grant, Grant)
    for gained, expected in ((0.03125, 1030), (6.96875, 1023), (-60, 1023), (61, 1022)):
        world.lead += gained
        assert grant.valid_before() == expected


def test_a_suspension_before_the_grant_counts_against_the_budget() -> None:
    outcome = granted(World().up(), suspension=25, budget=10)
    assert isinstance(outcome, ticketing.InsufficientLeaseError)


def test_the_end_of_the_lease_is_reported_within_a_second_of_a_suspension() -> None:
    world = World().up()
    grant = granted(world)
    assert isinstance(grant, Grant)
    ended: list[float] = []
    lease_end = LeaseEnd(world.engine.timers, grant, lambda _: ended.append(world.now), fail)
    lease_end.add(lambda: None)
    world.engine.watch_lease(lease_end, world.now)
    world.pass_time(3.5)
    world.lead += 40
    world.pass_time(60)
    assert ended == [1004]


def test_a_suspension_is_noticed_within_a_second_even_after_the_broker_has_closed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def sleep(seconds: float) -> None:
        world.now += seconds
        if world.now > 1003.5:
            world.lead += 40

    monkeypatch.setattr("ticketing._core.lease_end.time", SimpleNamespace(sleep=sleep))
    world = World().up()
    grant = granted(world)
    assert isinstance(grant, Grant)
    ended = threading.Event()
    lease_end = LeaseEnd(world.engine.timers, grant, lambda _: ended.set(), lambda tell: tell())
    lease_end.add(lambda: None)

    lease_end.outlive_engine()

    assert ended.wait(PATIENCE)
    assert world.now == 1004
