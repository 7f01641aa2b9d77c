"""Calls that are cancelled before they begin, or that may wait almost for ever."""

import math
from collections.abc import Callable
from contextlib import AbstractContextManager

import pytest

from lock_server import serve_locks, works
from operating import until
from scripted import QuickBroker
from support import PATIENCE
from ticketing import Cancellation, CancelledError

YEAR_SECONDS = 365 * 86_400


def test_a_call_that_is_already_cancelled_gets_no_lock() -> None:
    class SlowCancellation(Cancellation):
        def _watch(self, callback: Callable[[], None]) -> AbstractContextManager[None]:  # type: ignore[override]
            works(broker)  # The server would have answered the earlier request by now.
            return super()._watch(callback)

    cancellation = SlowCancellation()
    cancellation.cancel()

    with serve_locks() as server, QuickBroker(server.address) as broker:
        with pytest.raises(CancelledError):
            broker.acquire("k", wait=5, lease=30, cancellation=cancellation).release()


def test_a_huge_timeout_for_ready_does_not_stop_the_broker() -> None:
    with serve_locks() as server, QuickBroker(server.address) as broker:
        broker.ready(PATIENCE)
        until(lambda: broker._backend.engine.timers.earliest == math.inf)

        broker.ready(YEAR_SECONDS)
        until(lambda: broker._backend._sleep)
        works(broker)
