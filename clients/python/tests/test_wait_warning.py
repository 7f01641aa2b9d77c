"""BEHAVIOUR.md, "A long wait that no server takes", and log handlers that block or raise."""

import asyncio
import contextlib
import dataclasses
import logging
import socket
import threading
from collections.abc import Iterator
from unittest.mock import Mock

import pytest

import ticketing
from operating import until
from scripted import QUICK, serve
from support import PATIENCE, World
from ticketing import AsyncBroker, Broker
from ticketing._limits import LOG_BACKLOG_COUNT_MAX
from ticketing._log import BackgroundLog
from ticketing._wire import NO_LEADER
from ticketing.locks import AsyncLock, Lock

EAGER = dataclasses.replace(QUICK, token_check=0, warning_delay=0, warning_pause=0, probe_pause=600)
BEGINNING = 'still waiting for "k", but no server has taken the request for '


class EagerBroker(Broker):
    _timing = EAGER


class EagerAsyncBroker(AsyncBroker):
    _timing = EAGER


class BrokenHandler(logging.Handler):
    """Blocks until the event is set, and then raises an exception for each message."""

    def __init__(self) -> None:
        super().__init__()
        self.messages: list[str] = []
        self.unblocked = threading.Event()

    def emit(self, record: logging.LogRecord) -> None:
        self.messages.append(record.getMessage())
        self.unblocked.wait()
        raise SystemExit


@contextlib.contextmanager
def broken_handler() -> Iterator[BrokenHandler]:
    logger, handler = logging.getLogger("ticketing"), BrokenHandler()
    logger.addHandler(handler)
    try:
        yield handler
    finally:
        handler.unblocked.set()
        logger.removeHandler(handler)


def log_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == "ticketing-log"]


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    until(lambda: not log_threads())
    return [text.removeprefix(BEGINNING) for text in caplog.messages if "still waiting" in text]


def refuse(world: World, op: str, value: int, seconds: int) -> None:
    for _ in range(2 * seconds):
        connection, request = world.one()
        world.reply(connection, op, request.request_id, value)
        world.pass_time(0.5)


def test_many_calls_warn_once_a_minute(caplog: pytest.LogCaptureFixture) -> None:
    world = World()
    calls = [world.acquire("k", wait_max=3600) for _ in range(3)]
    world.pass_time(129)
    first, second = warnings(caplog)
    assert first.startswith("10 s: no server could be reached: 127.0.0.1:5225: ")
    assert second.startswith("70 s: ")
    assert all(call.outcome is None for call in calls)


def test_a_plain_wait_and_a_call_that_ends_do_not_warn(caplog: pytest.LogCaptureFixture) -> None:
    world = World()
    world.acquire("k", wait=255)
    world.acquire("k", wait_max=10)
    world.pass_time(11)
    refuse(world.up(), "E", NO_LEADER, 20)
    assert not warnings(caplog)


def test_the_time_in_a_queue_does_not_count(caplog: pytest.LogCaptureFixture) -> None:
    world = World().up()
    world.acquire("k", wait_max=3600)
    world.one()
    world.now += 200
    for connection in world.connections:
        world.cut(connection)
    world.pass_time(10)
    (warning,) = warnings(caplog)
    assert warning.startswith("10 s: no server could be reached")


@pytest.mark.parametrize(
    ("op", "value", "cause"),
    [
        ("E", NO_LEADER, str(ticketing.NoLeaderError())),
        ("B", 0, str(ticketing.BusyError())),
        ("M", 2, "the leader (slot 2) at 127.0.0.1:3 cannot be reached"),
    ],
    ids=["no-leader", "busy", "moved"],
)
def test_refusals_are_named(
    caplog: pytest.LogCaptureFixture, op: str, value: int, cause: str
) -> None:
    world = World.cluster()
    world.cut(world.connections[2])
    world.acquire("k", wait_max=3600)
    refuse(world, "T", 0, 20)
    refuse(world, op, value, 9)
    assert not warnings(caplog)
    refuse(world, op, value, 9)
    (warning,) = warnings(caplog)
    assert warning.startswith(f"10 s: {cause}")


@pytest.mark.parametrize("is_blocking", [True, False])
def test_the_endless_wait_of_a_lock_warns(
    caplog: pytest.LogCaptureFixture, is_blocking: bool
) -> None:
    async def main(address: str) -> None:
        async with contextlib.AsyncExitStack() as stack:
            if is_blocking:
                lock = Lock(stack.enter_context(EagerBroker(address)), "k")
                call = asyncio.create_task(asyncio.to_thread(lock.acquire))
            else:
                broker = await stack.enter_async_context(EagerAsyncBroker(address))
                call = asyncio.create_task(AsyncLock(broker, "k").acquire())
            await asyncio.to_thread(until, lambda: BEGINNING in caplog.text)
        with pytest.raises(ticketing.ClosedError):
            await call
        assert address in warnings(caplog)[0]

    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        asyncio.run(main("{}:{}".format(*refusing.getsockname())))


def test_a_blocked_handler_delays_no_grant_and_no_renewal(caplog: pytest.LogCaptureFixture) -> None:
    class Listener(ticketing.Listener):
        def connected(self, address: str) -> None:
            raise LookupError

    def script() -> None:
        for _ in range(3):
            server.answer("E", NO_LEADER)
        server.answer("A", 7)
        server.answer("G")
        server.answer("R")

    caplog.set_level(logging.DEBUG, "ticketing")
    with serve() as server, broken_handler() as handler:
        with EagerBroker(server.address, listener=Listener()) as broker:
            server.accept_raw().close()
            until(lambda: bool(handler.messages))
            server.accept()
            threading.Thread(target=script, daemon=True).start()
            assert broker.acquire("k", wait_max=PATIENCE, lease=200, hold_max=600).release()
            assert len(log_threads()) == 1
            handler.unblocked.set()
        until(lambda: not log_threads())
    for text in ("connection ended", "raised an exception", BEGINNING):
        assert any(text in message for message in handler.messages)


def test_a_blocked_handler_gets_only_the_latest_messages() -> None:
    log, numbers = BackgroundLog(), [str(number) for number in range(LOG_BACKLOG_COUNT_MAX + 1)]
    with broken_handler() as handler:
        log.log(logging.WARNING, "first")
        until(lambda: bool(handler.messages))
        for number in numbers:
            log.log(logging.WARNING, number)
        handler.unblocked.set()
        log.flush(PATIENCE)
    assert handler.messages == ["first", *numbers[1:]]


def test_a_message_is_logged_although_no_thread_can_start(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(threading.Thread, "start", Mock(side_effect=RuntimeError))
    log = BackgroundLog()
    log.log(logging.WARNING, "first")
    log.log(logging.WARNING, "second")
    assert caplog.messages == ["first", "second"]


def test_an_async_broker_logs_in_its_loop_and_outlives_a_failing_log(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    loops = []

    def failing_filter(record: logging.LogRecord) -> bool:
        loops.append(asyncio.get_running_loop())
        raise LookupError

    async def main(address: str) -> None:
        async with EagerAsyncBroker(address) as broker:
            call = asyncio.create_task(AsyncLock(broker, "k").acquire())
            await asyncio.to_thread(until, lambda: len(loops) > 1)
            assert not call.done()
        with pytest.raises(ticketing.ClosedError):
            await call
        assert set(loops) == {asyncio.get_running_loop()}

    monkeypatch.setattr(logging.getLogger("ticketing"), "filters", [failing_filter])
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        asyncio.run(main("{}:{}".format(*refusing.getsockname())))
