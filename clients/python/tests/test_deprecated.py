"""Obsolete forms that released programs use."""

from __future__ import annotations

import asyncio

import pytest

from lock_server import serve_locks
from support import PATIENCE
from ticketing import AsyncBroker, Broker

KEYS = [f"key-{number}" for number in range(8)]


def test_the_release_queue_limit_is_accepted_with_a_warning() -> None:
    with serve_locks() as locks:
        with pytest.warns(DeprecationWarning, match="release_queue_limit") as caught:
            broker = Broker(locks.address, release_queue_limit=1)
        with broker:
            assert broker.acquire("key", wait=PATIENCE, lease=30).release()
    assert [warning.filename for warning in caught] == [__file__]


def test_the_release_queue_limit_refuses_no_release() -> None:
    async def release_at_once(address: str) -> list[bool]:
        with pytest.warns(DeprecationWarning, match="release_queue_limit"):
            broker = AsyncBroker(address, release_queue_limit=1)
        async with broker:
            tickets = [await broker.acquire(key, wait=PATIENCE, lease=30) for key in KEYS]
            return await asyncio.gather(*(ticket.release() for ticket in tickets))

    with serve_locks() as locks:
        assert asyncio.run(release_at_once(locks.address)) == [True] * len(KEYS)
