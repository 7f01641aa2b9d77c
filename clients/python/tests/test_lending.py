"""A caller that is alone writes its own request and reads its own reply."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from types import FrameType
from typing import Any

import pytest

import ticketing
from scripted import QUICK, Peer, Server, serve
from support import PATIENCE, Request, reply_frame
from test_interrupts import HandlerError, at_line, raise_error
from ticketing import Broker, Cancellation, Ticket
from ticketing._link import Phase
from ticketing.testing import DevServer

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="lending needs epoll"),
    pytest.mark.filterwarnings("ignore:.*was dropped without being"),
]

LONG = 3 * PATIENCE
#: No deadline ends a loan.
PATIENT = dataclasses.replace(
    QUICK,
    connect=LONG,
    handshake=LONG,
    errand=LONG,
    recall=LONG,
    probe_pause=LONG,
    silence=LONG,
    release_attempt=LONG,
    release_window=LONG,
)


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.001)


def open_broker(address: str, **times: float) -> Broker:
    class TimedBroker(Broker):
        _timing = dataclasses.replace(PATIENT, **times)

    return TimedBroker(address)


def await_loan(broker: Broker) -> None:
    """Give the thread single jobs until it lends its connection."""

    def lends() -> bool:
        done = threading.Event()

        def job() -> None:
            broker._engine.router.choose()  # As a request does.
            done.set()

        broker._post(job)
        assert done.wait(PATIENCE)
        time.sleep(0.001)
        return broker._worker.loan is not None

    until(lambda: all(link.phase is Phase.USABLE for link in broker._engine.links))
    until(lends)


def acquire(broker: Broker, key: str = "k", **terms: Any) -> Ticket:
    return broker.acquire(key, **{"wait": 20, "lease": 250, **terms})


# Interrupts at every step, against a real server.


@contextlib.contextmanager
def served(**times: float) -> Iterator[Broker]:
    with DevServer() as server:
        with open_broker(server.url.removeprefix("ticketing://"), **times) as broker:
            acquire(broker).release()
            await_loan(broker)
            yield broker


def at_call(number: int, handler: Callable[[], None], work: Callable[[], object]) -> bool:
    """Like at_line(), where Python runs handlers: when a function begins or a built-in returns."""
    left = number

    def profile(frame: FrameType, event: str, function: object) -> None:
        nonlocal left
        if event in ("call", "c_return") and not _is_in_finalizer(frame):
            left -= 1
            if left == 0:
                sys.setprofile(None)
                handler()

    sys.setprofile(profile)
    try:
        work()
    finally:
        left, was_long_enough = -1, left <= 0
        sys.setprofile(None)
    return was_long_enough


def _is_in_finalizer(frame: FrameType | None) -> bool:
    """Python ignores exceptions there."""
    return frame is not None and (
        frame.f_code.co_name == "__del__" or _is_in_finalizer(frame.f_back)
    )


def at_every_step(
    broker: Broker,
    at_step: Callable[[int, Callable[[], None], Callable[[], object]], bool],
    handler: Callable[[], None],
    work: Callable[[], object],
    *errors: type[BaseException],
) -> None:
    """Do the work on a lent connection once for each of its steps, with the handler there."""
    for number in itertools.count(1):
        await_loan(broker)
        with contextlib.suppress(*errors):
            if not at_step(number, handler, work):
                break
            assert not errors, "the handler's exception was lost"
        acquire(broker).release()  # The lock is free.
    assert number > 20


def test_a_caller_that_is_alone_does_without_the_thread() -> None:
    with served() as broker:
        until(lambda: broker._worker._sleep)
        loan = broker._worker.loan
        tickets = [acquire(broker), broker.acquire_set(["a", "b"], wait=0, lease=30)]
        assert tickets[0].token < tickets[1].token
        assert [ticket.release() for ticket in tickets] == [True, True]
        assert broker._worker.loan is loan
        assert [ticket.release() for ticket in tickets] == [True, True]


@pytest.mark.parametrize("error", [KeyboardInterrupt, TimeoutError])
def test_an_interrupt_leaves_no_lock_and_the_connection_open(error: type[BaseException]) -> None:
    def handler() -> None:
        raise error

    with served() as broker:
        sessions = [link.session for link in broker._engine.links]
        at_every_step(broker, at_call, handler, lambda: acquire(broker).release(), error)
        assert [link.session for link in broker._engine.links] == sessions


def test_an_exception_at_any_line_leaves_no_lock() -> None:
    with served(recall=0.01) as broker:
        at_every_step(broker, at_line, raise_error, lambda: acquire(broker).release(), HandlerError)


def test_an_interrupted_release_can_be_called_again() -> None:
    with served() as broker:
        for number in itertools.count(1):
            ticket = acquire(broker)
            await_loan(broker)
            with contextlib.suppress(HandlerError):
                if not at_call(number, raise_error, ticket.release):
                    break
            assert ticket.release() is True
        assert number > 20


def test_a_handler_can_wait_for_the_broker_at_any_step() -> None:
    with served(errand=0.02, recall=0.01) as broker, ThreadPoolExecutor(1) as pool:

        def handler() -> None:
            acquire(broker, "other").release()

        def try_lock() -> BaseException | None:
            return pool.submit(acquire, broker, wait=0).exception(PATIENCE)

        tickets: list[Ticket] = []
        for number in itertools.count(1):
            await_loan(broker)
            in_acquire = at_line(number, handler, lambda: tickets.append(acquire(broker)))
            assert isinstance(try_lock(), ticketing.TimeoutError)
            await_loan(broker)
            if not (at_line(number, handler, tickets.pop().release) or in_acquire):
                break
        assert number > 20


def test_a_handler_that_follows_the_send_costs_no_connection() -> None:
    others: list[Ticket] = []

    def profile(frame: FrameType, event: str, function: Any) -> None:
        if event == "c_return" and (frame.f_code.co_name, function.__name__) == ("_send", "extend"):
            sys.setprofile(None)
            others.append(acquire(broker, "other"))

    with served(errand=0.02, recall=0.01) as broker:
        sessions = [link.session for link in broker._engine.links]
        ticket = acquire(broker)
        await_loan(broker)
        sys.setprofile(profile)
        try:
            assert ticket.release() is True
        finally:
            sys.setprofile(None)
        assert others.pop().release() is True
        assert [link.session for link in broker._engine.links] == sessions


def test_a_handler_can_cancel_at_any_step() -> None:
    cancellations: list[Cancellation] = []

    def work() -> None:
        with contextlib.suppress(ticketing.CancelledError):
            acquire(broker, cancellation=cancellations[-1]).release()

    def at_step(number: int, _: Callable[[], None], work: Callable[[], object]) -> bool:
        cancellations.append(Cancellation())
        return at_line(number, cancellations[-1].cancel, work)

    with served() as broker:
        at_every_step(broker, at_step, raise_error, work)


def test_callers_that_come_and_go_exclude_each_other() -> None:
    tokens: list[int] = []

    def work(pause: float) -> None:
        for _ in range(100):
            with acquire(broker) as ticket:
                tokens.append(ticket.token)
                time.sleep(0)
                tokens.append(ticket.token)
            time.sleep(pause)

    with served(errand=0.001) as broker, ThreadPoolExecutor() as pool:
        list(pool.map(work, (0, 0.001, 0.002)))
    assert tokens == sorted(tokens)
    assert len(set(tokens)) == 300


def test_a_fork_does_not_use_the_loan(monkeypatch: pytest.MonkeyPatch) -> None:
    with served() as broker, acquire(broker) as ticket, monkeypatch.context() as patch:
        await_loan(broker)
        patch.setattr(os, "getpid", lambda: 0)
        for call in (ticket.release, lambda: acquire(broker, "other")):
            with pytest.raises(ticketing.ClosedError):
                call()


def test_a_listener_gets_every_event() -> None:
    events: list[object] = []

    class Recorder(ticketing.Listener):
        def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
            events.append(threading.current_thread().name)

    with DevServer() as server, Broker.from_url(server.url, listener=Recorder()) as broker:
        for _ in range(10):
            acquire(broker).release()
            time.sleep(0.001)
    assert events == ["ticketing"] * 10


# The engine goes on with an errand whose reply is not the usual one.


@dataclasses.dataclass
class Scene:
    server: Server
    broker: Broker
    pool: ThreadPoolExecutor

    def sent(self, **terms: Any) -> tuple[Future[Ticket], Peer, Request]:
        return self.pool.submit(acquire, self.broker, **terms), *self.server.next()


@contextlib.contextmanager
def scripted(**times: float) -> Iterator[Scene]:
    with serve() as server, ThreadPoolExecutor() as pool:
        with open_broker(server.address, **{"close_drain": 0.01, **times}) as broker:
            for _ in range(2):
                server.accept()
            call = pool.submit(lambda: acquire(broker).release())
            server.answer("A", 1)
            server.answer("R")
            call.result(PATIENCE)
            await_loan(broker)
            yield Scene(server, broker, pool)


def confirm_withdrawal(over: Peer, request: Request, peer: Peer) -> None:
    withdrawal = over.next()
    assert withdrawal.withdraws(request, peer.nonce)
    over.reply("R", withdrawal.request_id)


def test_a_refusal_ends_the_call_and_ids_go_on() -> None:
    with scripted() as scene:
        call, peer, request = scene.sent()
        peer.reply("B", request.request_id)
        assert isinstance(call.exception(PATIENCE), ticketing.BusyError)
        assert (request.request_id, scene.sent()[2].request_id) == (3, 4)


def test_a_reply_in_two_parts() -> None:
    with scripted() as scene:
        call, peer, request = scene.sent()
        reply = reply_frame("A", request.request_id, 7)
        peer.socket.sendall(reply[:11])
        until(lambda: scene.broker._worker.loan is None)
        peer.socket.sendall(reply[11:])
        assert call.result(PATIENCE).token == 7


@pytest.mark.parametrize("reply", [None, ("A", 9, 7), ("A", 3, 0), ("S", 3, 7), ("I", 3, 0)])
def test_a_lost_acquire_is_withdrawn_before_it_is_sent_again(
    reply: tuple[str, int, int] | None,
) -> None:
    with scripted() as scene:
        call, peer, request = scene.sent()
        if reply is None:
            peer.socket.close()
        else:
            peer.reply(*reply)
            peer.expect_closed()
        (other,) = (each for each in scene.server.peers if each is not peer)
        confirm_withdrawal(other, request, peer)
        assert other._read().is_note
        other.reply("A", other.next().request_id, 7)
        assert call.result(PATIENCE).token == 7


def test_the_thread_sees_the_end_of_a_lent_connection() -> None:
    with scripted() as scene:
        call, peer, request = scene.sent()
        peer.reply("A", request.request_id, 7)
        assert call.result(PATIENCE).token == 7
        peer.socket.close()
        scene.server.accept()


def test_a_long_wait_gets_probes_and_its_lease_counts_from_the_sending() -> None:
    with scripted(errand=0.01, probe_pause=0.2) as scene:
        call, peer, request = scene.sent()
        received_at = time.monotonic()
        probe = peer.next()
        assert probe.request_id == probe.token == request.request_id + 1
        peer.reply("A", request.request_id, 7)
        assert call.result(PATIENCE).valid_before <= received_at + 250


def test_a_grant_below_the_budget_is_released() -> None:
    with scripted() as scene:
        call, peer, request = scene.sent(budget=249.999)
        time.sleep(0.002)
        peer.reply("A", request.request_id, 7)
        assert isinstance(call.exception(PATIENCE), ticketing.InsufficientLeaseError)
        assert peer.next().token == 7


def test_a_second_caller_waits_for_no_errand() -> None:
    with scripted() as scene:
        first, peer, request = scene.sent()
        second, _, later = scene.sent()
        peer.reply("B", later.request_id)
        assert isinstance(second.exception(PATIENCE), ticketing.BusyError)
        peer.reply("T", request.request_id)
        assert isinstance(first.exception(PATIENCE), ticketing.TimeoutError)


def test_a_cancellation_withdraws_on_the_same_connection() -> None:
    with scripted() as scene:
        cancellation = Cancellation()
        call, peer, request = scene.sent(cancellation=cancellation)
        cancellation.cancel()
        assert isinstance(call.exception(PATIENCE), ticketing.CancelledError)
        confirm_withdrawal(peer, request, peer)


def test_closing_ends_an_errand() -> None:
    with scripted(close_drain=PATIENCE) as scene:
        call, peer, request = scene.sent()
        scene.pool.submit(scene.broker.close)
        assert isinstance(call.exception(PATIENCE), ticketing.IndeterminateError)
        confirm_withdrawal(peer, request, peer)


def test_an_errand_overtakes_no_earlier_release() -> None:
    with scripted() as scene:
        call, peer, request = scene.sent()
        peer.reply("A", request.request_id, 7)
        ticket = call.result(PATIENCE)

        def work() -> None:
            ticket.abandon()
            acquire(scene.broker)

        scene.pool.submit(work)
        assert [peer.next().op, peer.next().op] == ["R", "A"]
