"""A signal handler can act between any two steps of a blocking call.

Celery's soft time limit and Ctrl-C raise an exception there. The tests do so at each line in turn.
Dramatiq's time limit and Temporal's cancellation raise theirs from another thread.
"""

import contextlib
import ctypes
import dataclasses
import itertools
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import FrameType
from typing import Any

import pytest

import ticketing
from lock_server import serve_locks, works
from scripted import QUICK, QuickBroker
from support import PATIENCE
from ticketing import Broker, Cancellation
from ticketing.locks import Lock


class HandlerError(BaseException):
    """Raised by a signal handler."""


@pytest.fixture
def broker() -> Iterator[Broker]:
    with serve_locks() as server, QuickBroker(server.address) as broker:
        yield broker


def at_line(number: int, handler: Callable[[], None], work: Callable[[], object]) -> bool:
    """Call a handler before this line of the work. Returns whether the work was long enough."""
    left = number

    def trace(frame: FrameType, event: str, _: object) -> Any:
        nonlocal left
        if frame.f_code.co_name == "__del__":
            return None  # Python ignores exceptions there.
        if event == "line":
            left -= 1
            if left == 0:
                sys.settrace(None)
                handler()
        return trace

    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(None)
    return left <= 0


def raise_error() -> None:
    raise HandlerError


@pytest.mark.filterwarnings("ignore:.*was dropped without being")
def test_an_exception_of_a_signal_handler_prevents_no_later_call(broker: Broker) -> None:
    number = 1
    while True:
        try:
            if not at_line(
                number, raise_error, lambda: broker.acquire("k", wait=5, lease=30).release()
            ):
                break
        except HandlerError:
            works(broker)
        number += 1
    assert number > 50


def test_a_signal_handler_can_cancel_the_call_that_it_interrupts(broker: Broker) -> None:
    cancelled = 0
    number = 1
    while True:
        cancellation = Cancellation()
        try:
            with_ticket = at_line(
                number,
                cancellation.cancel,
                lambda: broker.acquire(
                    "k",
                    wait=5,
                    lease=30,
                    cancellation=cancellation,  # noqa: B023
                ).release(),
            )
        except ticketing.CancelledError:
            cancelled += 1
        else:
            if not with_ticket:
                break
        number += 1
    assert cancelled > 10


def test_an_interrupted_release_can_be_called_again(broker: Broker) -> None:
    for number in itertools.count(1):
        ticket = broker.acquire("k", wait=5, lease=30)
        with contextlib.suppress(HandlerError):
            if not at_line(number, raise_error, ticket.release):
                break
        assert ticket.release() is True
    assert number > 20


class PatientBroker(Broker):
    """Takes no connection for silent, however busy the machine is."""

    _timing = dataclasses.replace(QUICK, liveness_timeout=PATIENCE)


def use_in_handler(broker: Broker) -> None:
    assert broker.acquire("other", wait=5, lease=30).release() is True


@pytest.mark.parametrize("delay", [use_in_handler, works], ids=["signal-handler", "other-thread"])
def test_a_caller_that_is_held_up_while_the_broker_is_used_costs_no_connection(
    delay: Callable[[Broker], None],
) -> None:
    def pair(broker: Broker) -> None:
        assert broker.acquire("k", wait=5, lease=30).release() is True

    with serve_locks() as server, PatientBroker(server.address) as broker:
        for number in itertools.count(1):
            for _ in range(3):  # The caller has been alone for a while.
                pair(broker)
            if not at_line(number, lambda: delay(broker), lambda: pair(broker)):
                break
            assert server.connection_count <= 2
    assert number > 50


@pytest.mark.parametrize(
    "wait",
    [
        lambda broker: broker.acquire("k", wait=255, lease=30),
        lambda broker: broker.acquire("k", wait_max=3600, lease=30),
        lambda broker: Lock(broker, "k", timeout=30).acquire(),
    ],
    ids=["wait", "long-wait", "redis-lock"],
)
def test_an_exception_from_another_thread_ends_a_wait_and_withdraws_its_request(
    wait: Callable[[Broker], object],
) -> None:
    with (
        serve_locks() as server,
        PatientBroker(server.address) as broker,
        ThreadPoolExecutor(1) as pool,
        broker.acquire("k", wait=5, lease=250),
    ):
        thread = ctypes.c_ulong(pool.submit(threading.get_ident).result())
        call = pool.submit(wait, broker)
        server.expect("k", 2)

        ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(HandlerError))
        assert isinstance(call.exception(PATIENCE), HandlerError)
        server.expect("k", 1)
