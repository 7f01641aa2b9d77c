"""Tests of the listener, on virtual time. BEHAVIOUR.md, "Events"."""

import logging
from typing import Any

import pytest

import ticketing
from support import World, settings
from ticketing import Listener


class Recorder(Listener):
    """Keeps the events, with rounded times."""

    def __init__(self) -> None:
        self.events: list[tuple[Any, ...]] = []

    def connected(self, address: str) -> None:
        self.events.append(("connected", address))

    def disconnected(self, address: str, reason: str) -> None:
        self.events.append(("disconnected", address, reason))

    def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
        self.events.append(("acquired", keys, round(seconds, 3)))

    def acquire_failed(
        self, keys: tuple[str, ...], error: ticketing.TicketingError, seconds: float
    ) -> None:
        self.events.append(("acquire_failed", keys, type(error), round(seconds, 3)))

    def released(
        self, keys: tuple[str, ...], outcome: bool | ticketing.TicketingError, seconds: float
    ) -> None:
        self.events.append(("released", keys, outcome, round(seconds, 3)))


class Table:
    """An engine whose listener keeps all events."""

    def __init__(self) -> None:
        self.recorder = Recorder()
        self.world = World(settings(listener=self.recorder)).up()
        self.news()

    def news(self) -> list[tuple[Any, ...]]:
        """Return the events since the last call."""
        self.world.engine.report()
        events, self.recorder.events = self.recorder.events, []
        return events


def test_connections() -> None:
    recorder = Recorder()
    world = World(settings("[::1]:5225", listener=recorder)).up()
    world.cut(world.connections[0])
    world.engine.report()
    connected = ("connected", "[::1]:5225")
    assert recorder.events == [connected, connected, ("disconnected", "[::1]:5225", "cut")]


def test_a_lock_from_the_call_to_its_release() -> None:
    table = Table()
    world = table.world
    call = world.acquire("b", "a")
    connection, request = world.one()
    world.pass_time(0.5)
    world.reply(connection, "S", request.request_id, 7)
    assert table.news() == [("acquired", ("a", "b"), 0.5)]
    world.pass_time(0.25)
    call.discard(world.now)  # A release in the background.
    connection, request = world.one()
    world.pass_time(0.25)
    world.reply(connection, "G", request.request_id)
    assert table.news() == [("released", ("a", "b"), True, 0.5)]


def test_failed_acquires() -> None:
    table = Table()
    world = table.world
    world.acquire("k")
    connection, request = world.one()
    world.pass_time(0.5)
    world.reply(connection, "T", request.request_id)
    assert table.news() == [("acquire_failed", ("k",), ticketing.TimeoutError, 0.5)]
    world.acquire("k").cancel(world.now)
    assert table.news() == [("acquire_failed", ("k",), ticketing.CancelledError, 0)]
    world.engine.close(world.now)
    table.news()
    world.acquire("k")
    assert table.news() == [("acquire_failed", ("k",), ticketing.ClosedError, 0)]


def test_a_withdrawal_is_no_release() -> None:
    table = Table()
    world = table.world
    world.acquire("k")
    connection, _ = world.one()
    world.cut(connection)
    over, withdrawal = world.one()
    world.reply(over, "R", withdrawal.request_id)
    assert [event[0] for event in table.news()] == ["disconnected"]


def test_an_exception_of_the_listener_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    class Broken(Listener):
        def connected(self, address: str) -> None:
            raise LookupError(address)

    world = World(settings(listener=Broken())).up()
    with caplog.at_level(logging.ERROR, "ticketing"):
        world.engine.report()
    assert "LookupError" in caplog.text
    assert world.acquire("k")._promise is not None


def test_the_listener_must_be_one() -> None:
    with pytest.raises(ticketing.InvalidInputError, match="listener"):
        settings(listener=print)
