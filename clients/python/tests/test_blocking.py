"""Tests of the blocking client against a scripted server."""

import contextlib
import copy
import inspect
import pickle
import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

import ticketing
from scripted import Peer, QuickBroker, Server, serve
from support import PATIENCE, Request
from ticketing import Broker, Cancellation, Ticket
from ticketing._api.waiter import Waiter
from ticketing._core.connection import Phase


class Bench:
    """A broker, its server, and threads for blocking calls."""

    def __init__(self, server: Server, broker: Broker, pool: ThreadPoolExecutor) -> None:
        self.server = server
        self.broker = broker
        self.pool = pool

    def start[T](self, work: Callable[[], T]) -> Future[T]:
        """Run a blocking function in a thread."""
        return self.pool.submit(work)

    def acquire(self, cancellation: Cancellation | None = None) -> Future[Ticket]:
        return self.start(
            lambda: self.broker.acquire("k", wait=5, lease=30, cancellation=cancellation)
        )

    def next(self) -> tuple[Peer, Request]:
        return self.server.next()

    def answer(self, op: str, value: int = 0) -> Request:
        return self.server.answer(op, value)

    def hold(self, token: int = 41) -> Ticket:
        call = self.acquire()
        self.answer("A", token)
        return call.result(PATIENCE)


@pytest.fixture
def bench() -> Iterator[Bench]:
    before = set(threading.enumerate())
    with serve() as server, ThreadPoolExecutor() as pool:
        with QuickBroker(server.address) as broker:
            table = Bench(server, broker, pool)
            for _ in range(2):
                server.accept()
            broker.ready(PATIENCE)
            connections = broker._backend.engine._router.connections
            while not all(connection.phase is Phase.USABLE for connection in connections):
                broker.ready(PATIENCE)
            yield table
            for peer in server.peers:
                peer.socket.close()
    assert set(threading.enumerate()) <= before


def test_the_context_managers(bench: Bench) -> None:
    def work() -> int:
        with bench.broker.acquire("k", wait=5, lease=30) as ticket:
            return ticket.token

    call = bench.start(work)
    assert bench.answer("A", 9).wait == 5
    assert bench.answer("R").token == 9
    assert call.result(PATIENCE) == 9


def test_a_set(bench: Bench) -> None:
    call = bench.start(lambda: bench.broker.acquire_set(["b", "a"], wait=0, lease=1))
    assert bench.answer("S", 3).keys == (b"a", b"b")
    ticket = call.result(PATIENCE)
    ticket.abandon()
    assert bench.answer("G").token == 3
    assert ticket.release() is True


def test_another_thread_cancels(bench: Bench) -> None:
    cancellation = Cancellation()
    call = bench.acquire(cancellation)
    peer, request = bench.next()
    cancellation.cancel()
    with pytest.raises(ticketing.CancelledError):
        call.result(PATIENCE)
    assert bench.answer("R").withdraws(request, peer.nonce)
    peer.reply("A", request.request_id, 7)
    assert bench.answer("R").token == 7


def test_a_cancellation_ends_later_acquires_too() -> None:
    cancellation = Cancellation()
    cancellation.cancel()
    with serve() as server, QuickBroker(server.address) as broker:
        with pytest.raises(ticketing.CancelledError):
            broker.acquire("k", wait=5, lease=30, cancellation=cancellation)


def test_cancelling_after_the_grant_has_no_effect(bench: Bench) -> None:
    cancellation = Cancellation()
    call = bench.acquire(cancellation)
    bench.answer("A", 7)
    ticket = call.result(PATIENCE)
    cancellation.cancel()
    release = bench.start(ticket.release)
    bench.answer("R")
    assert release.result(PATIENCE) is True


def test_an_interrupted_thread_releases_the_late_grant(bench: Bench) -> None:
    class InterruptedError(BaseException):
        pass

    def interrupt(*_: object) -> None:
        raise InterruptedError

    main = threading.main_thread().ident
    assert main is not None
    old = signal.signal(signal.SIGUSR1, interrupt)
    try:

        def server() -> tuple[Peer, Request]:
            taken = bench.next()
            signal.pthread_kill(main, signal.SIGUSR1)
            return taken

        served = bench.start(server)
        with pytest.raises(InterruptedError):
            bench.broker.acquire("k", wait=5, lease=30)
        peer, request = served.result(PATIENCE)
        assert bench.answer("R").withdraws(request, peer.nonce)
        peer.reply("A", request.request_id, 7)
        assert bench.answer("R").token == 7
    finally:
        signal.signal(signal.SIGUSR1, old)


@pytest.mark.parametrize(("op", "outcome"), [("R", True), ("N", False)])
def test_release_outcomes(bench: Bench, op: str, outcome: bool) -> None:
    ticket = bench.hold()
    call = bench.start(ticket.release)
    bench.answer(op)
    assert call.result(PATIENCE) is outcome
    assert ticket.release() is outcome


def test_release_refused(bench: Bench) -> None:
    ticket = bench.hold()
    call = bench.start(ticket.release)
    bench.answer("E", 6)
    with pytest.raises(ticketing.RejectedError):
        call.result(PATIENCE)


def test_a_dropped_ticket_is_released_with_a_warning(bench: Bench) -> None:
    call = bench.acquire()
    bench.answer("A", 41)
    call.result(PATIENCE)
    with pytest.warns(RuntimeWarning, match="without being released"):
        del call
    assert bench.answer("R").token == 41


def test_a_ticket_can_be_dropped_in_a_frame_without_a_line_number(bench: Bench) -> None:
    def drop() -> None:
        calls.clear()

    drop.__code__ = drop.__code__.replace(co_linetable=b"")
    calls = [bench.acquire()]
    bench.answer("A", 41)
    calls[0].result(PATIENCE)
    with pytest.warns(RuntimeWarning, match="without being released"):
        drop()
    assert bench.answer("R").token == 41


def test_a_dropped_broker_closes_after_its_tickets() -> None:
    before = set(threading.enumerate())
    with serve() as server, ThreadPoolExecutor(1) as pool:
        broker = QuickBroker(server.address)
        for _ in range(2):
            server.accept()
        answered = pool.submit(server.answer, "A", 41)
        ticket = broker.acquire("k", wait=5, lease=30)
        answered.result(PATIENCE)
        thread = broker._backend._thread
        del broker
        assert thread.is_alive()  # The ticket needs it.
        ticket.abandon()
        assert server.answer("R").token == 41
        with pytest.warns(ResourceWarning, match="without being closed"):
            del ticket
        thread.join(PATIENCE)
    assert set(threading.enumerate()) <= before


@pytest.mark.parametrize("clone", [copy.copy, copy.deepcopy, pickle.dumps])
def test_brokers_and_tickets_cannot_be_copied(
    bench: Bench, clone: Callable[[object], object]
) -> None:
    ticket = bench.hold()
    for original in (ticket, bench.broker):
        with pytest.raises(TypeError, match="cannot be copied or pickled"):
            clone(original)
    release = bench.start(ticket.release)
    bench.answer("R")
    assert release.result(PATIENCE) is True


def test_the_constructor_shows_public_names_only() -> None:
    with pytest.raises(TypeError, match=r"^Broker\.__init__\(\) .*'tokn'"):
        Broker("127.0.0.1:5225", tokn="t")  # type: ignore[call-arg]
    parameters = list(inspect.signature(Broker).parameters)
    assert parameters[0] == "addresses"
    assert not [name for name in parameters if name.startswith("_")]


def test_close_ends_acquires_and_waits_for_releases(bench: Bench) -> None:
    ticket = bench.hold()
    other = bench.hold(42)
    pending = bench.acquire()
    bench.next()
    releasing = bench.start(ticket.release)
    peer, request = bench.next()
    closing = bench.start(bench.broker.close)
    with pytest.raises(ticketing.IndeterminateError):
        pending.result(PATIENCE)
    with pytest.raises(ticketing.ClosedError):
        bench.acquire().result(PATIENCE)
    bench.answer("R")  # The withdrawal.
    late = bench.start(other.release)
    assert bench.answer("R").token == 42
    peer.reply("R", request.request_id)
    closing.result(PATIENCE)
    assert releasing.result(PATIENCE) is late.result(PATIENCE) is True
    # From here on, the worker's thread has ended.
    bench.broker.close()
    with pytest.raises(ticketing.ClosedError):
        bench.broker.acquire("k", wait=5, lease=30)
    with pytest.raises(ticketing.ClosedError):
        bench.broker.ready(1)


def test_a_caller_that_wakes_after_the_worker_has_ended_gets_its_error(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = bench.broker._backend
    wait = Waiter.wait

    def wait_for_the_end(waiter: Waiter[object], *limit: Any) -> object:
        outcome = wait(waiter, *limit)
        worker._thread.join(PATIENCE)
        return outcome

    monkeypatch.setattr(Waiter, "wait", wait_for_the_end)
    call = bench.acquire()
    bench.next()
    bench.start(lambda: bench.answer("R"))  # The withdrawal.
    bench.broker.close()
    with pytest.raises(ticketing.IndeterminateError):
        call.result(PATIENCE)


def test_not_connected() -> None:
    with serve() as server:
        address = server.address
    with QuickBroker(address) as broker, pytest.raises(ticketing.NotConnectedError):
        broker.ready(0.05)


def test_many_threads(bench: Bench) -> None:
    callers, rounds = 16, 20
    stop = threading.Event()

    def grant(peer: Peer) -> None:
        with contextlib.suppress(AssertionError, OSError):
            while not stop.is_set():
                request = peer.next()
                peer.reply(request.op, request.request_id, 1)

    def caller(number: int) -> int:
        for _ in range(rounds):
            with bench.broker.acquire(f"k{number}", wait=5, lease=30):
                pass
        return rounds

    with ThreadPoolExecutor(max_workers=callers + 2) as pool:
        for peer in bench.server.peers:
            pool.submit(grant, peer)
        done = [pool.submit(caller, number) for number in range(callers)]
        assert sum(call.result(PATIENCE) for call in done) == callers * rounds
        stop.set()
        bench.broker.close()


def test_the_constructor_raises_without_free_descriptors() -> None:
    resource = pytest.importorskip("resource", reason="this platform has no limit to set")
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
    try:
        with pytest.raises(OSError, match="Too many open files"):
            Broker("127.0.0.1:5225")
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
