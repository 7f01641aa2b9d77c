"""Closing does not wait for look-ups of host names, which nothing can stop."""

import asyncio
import socket
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from scripted import QuickAsyncBroker, QuickBroker
from support import PATIENCE

ADDRESS = "localhost:5225"


class SlowNames:
    """Look-ups that last until the end of the test."""

    def __init__(self) -> None:
        self.begun = threading.Event()
        self.may_end = threading.Event()
        self.ended = threading.Event()
        self._look_up = socket.getaddrinfo

    def getaddrinfo(self, host: str, *arguments: Any, **options: Any) -> Any:
        if host == "localhost" and not options.get("flags"):
            self.begun.set()
            self.may_end.wait(PATIENCE)
            self.ended.set()
        return self._look_up(host, *arguments, **options)


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> Iterator[SlowNames]:
    slow = SlowNames()
    monkeypatch.setattr(socket, "getaddrinfo", slow.getaddrinfo)
    yield slow
    slow.may_end.set()
    for thread in threading.enumerate():
        if thread.name == "ticketing-names":
            thread.join(PATIENCE)


def test_the_blocking_client(names: SlowNames) -> None:
    broker = QuickBroker(ADDRESS)
    assert names.begun.wait(PATIENCE)
    broker.close()
    assert not names.ended.is_set()


def test_the_asyncio_client(names: SlowNames) -> None:
    async def main() -> None:
        async with QuickAsyncBroker(ADDRESS):
            assert await asyncio.to_thread(names.begun.wait, PATIENCE)

    asyncio.run(main())
    assert not names.ended.is_set()
