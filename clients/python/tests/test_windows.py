"""What the client does differently on Windows, as far as another system can show it."""

import _thread
import signal
import threading

import pytest

from ticketing._api import waiter
from ticketing._api.waiter import Waiter


@pytest.fixture(autouse=True)
def in_short_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(waiter, "_STEP_SECONDS", 0.1)


def test_a_signal_that_wakes_no_thread_ends_a_call() -> None:
    waiter: Waiter[str] = Waiter()
    # Like Ctrl-C on Windows, it only leaves a note for the main thread.
    interrupt = threading.Timer(0.05, _thread.interrupt_main)
    late = threading.Timer(10, waiter.set_result, ["late"])
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):  # noqa: PT012
            late.start()
            interrupt.start()
            waiter.wait(20, lambda: "overdue")
        assert not hasattr(waiter, "_outcome")
    finally:
        late.cancel()
        signal.signal(signal.SIGINT, previous)


def test_a_wait_in_steps_ends_with_its_outcome_or_its_time() -> None:
    waiter: Waiter[str] = Waiter()
    assert waiter.wait(0.15, lambda: "overdue") == "overdue"
    threading.Timer(0.15, waiter.set_result, ["granted"]).start()
    assert waiter.wait(20, lambda: "overdue") == "granted"
