"""Functions of the program can neither stop nor block the broker that calls them."""

import sys
from queue import SimpleQueue

import pytest

import ticketing
from lock_server import serve_locks, works
from scripted import QuickBroker
from support import PATIENCE
from ticketing.locks import Lock
from ticketing.testing import DevServer


def test_the_end_of_a_lease_can_exit_and_release_the_lock() -> None:
    outcomes: SimpleQueue[bool] = SimpleQueue()
    with serve_locks() as server, QuickBroker(server.address) as broker:
        ticket = broker.acquire("k", wait=5, lease=1)
        ticket.on_lease_end(sys.exit)
        ticket.on_lease_end(lambda: outcomes.put(ticket.release()))
        assert outcomes.get(timeout=PATIENCE)
        works(broker)


def test_a_listener_can_exit() -> None:
    class Listener(ticketing.Listener):
        def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
            sys.exit()

    with serve_locks() as server, QuickBroker(server.address, listener=Listener()) as broker:
        works(broker)


def test_a_listener_cannot_wait_for_its_broker() -> None:
    errors: SimpleQueue[RuntimeError] = SimpleQueue()

    class Listener(ticketing.Listener):
        def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
            try:
                broker.ready(1)
            except RuntimeError as error:
                errors.put(error)

    with serve_locks() as server, QuickBroker(server.address, listener=Listener()) as broker:
        works(broker)
        assert "use another thread" in str(errors.get(timeout=PATIENCE))


@pytest.mark.ticketing(long_holds=True)
@pytest.mark.parametrize(
    ("method", "arguments", "hold_max"),
    [("extend", [200], None), ("extend", [200], 3600), ("owned", [], 3600), ("release", [], None)],
)
def test_a_listener_that_would_wait_for_a_lock_leaves_it_unchanged(
    ticketing_server: DevServer, method: str, arguments: list[int], hold_max: int | None
) -> None:
    outcomes: SimpleQueue[object] = SimpleQueue()

    class Listener(ticketing.Listener):
        def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
            if keys != ("k",):
                try:
                    outcomes.put(getattr(lock, method)(*arguments))
                except RuntimeError as error:
                    outcomes.put(error)

    broker = ticketing_server.broker(listener=Listener())
    with Lock(broker, "k", timeout=100, thread_local=False, lease=250, hold_max=hold_max) as lock:
        works(broker)
        assert "use another thread" in str(outcomes.get(timeout=PATIENCE))

        assert lock.owned()
        assert lock.ticket is not None
        assert lock.ticket.remaining <= 100
