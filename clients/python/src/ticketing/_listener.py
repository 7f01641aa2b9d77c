"""The events of a broker, for metrics and logs. BEHAVIOUR.md, "Events"."""

import asyncio
import logging
import threading
from collections.abc import Callable, Coroutine

from ._errors import TicketingError
from ._log import Log

_LOGGER = logging.getLogger("ticketing")
#: The async callbacks that are running. An event loop refers to its tasks only weakly.
_TASKS: set[asyncio.Task[object]] = set()


class Listener:
    """Receives a broker's events, for metrics and logs.

    Override the methods that you need, and pass an instance to the broker as `listener`.

    The methods run in the event loop with AsyncBroker, and in the broker's thread with Broker, so
    they must return quickly. Calling that Broker's acquire() from them raises RuntimeError.
    """

    def connected(self, address: str) -> None:
        """Called when a connection to `address` is ready for requests."""

    def disconnected(self, address: str, reason: str) -> None:
        """Called when a connection ends, and after each failed attempt to connect."""

    def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
        """Called when a lock is granted. `seconds` is how long the acquire took."""

    def acquire_failed(self, keys: tuple[str, ...], error: TicketingError, seconds: float) -> None:
        """Called when an acquire fails or is cancelled. `seconds` is how long it took."""

    def released(
        self, keys: tuple[str, ...], outcome: bool | TicketingError, seconds: float
    ) -> None:
        """Called when a release succeeds or fails, even if no caller is waiting for it.

        `outcome` is what release() would return or raise. `seconds` is the time since the grant.
        """


def run(
    callback: Callable[[], object],
    caught: type[BaseException] = Exception,
    log: logging.Logger | Log = _LOGGER,
) -> None:
    """Run a user's callback, and log exceptions of type `caught` instead of raising them."""
    try:
        callback()
    except caught as error:
        message = "a function that the broker has called raised an exception"
        log.log(logging.ERROR, message, exc_info=error)


def run_in_loop(callback: Callable[[], object]) -> None:
    """Run a user's callback in the current event loop. A coroutine becomes a task."""

    def start() -> None:
        if isinstance(result := callback(), Coroutine):
            task = asyncio.create_task(result)
            _TASKS.add(task)
            task.add_done_callback(_end_task)

    run(start)


def _end_task(task: asyncio.Task[object]) -> None:
    _TASKS.discard(task)
    if not task.cancelled():
        run(task.result)  # This logs the task's exception.


def run_in_thread(callback: Callable[[], object]) -> None:
    """Run a user's callback in its own thread, where it may make blocking calls to the broker.

    A coroutine runs in a new event loop in that thread.
    """

    def call() -> None:
        if isinstance(result := callback(), Coroutine):
            asyncio.run(result)

    thread = threading.Thread(
        target=run, args=(call, BaseException), name="ticketing-callback", daemon=True
    )
    try:
        thread.start()
    except RuntimeError:  # The system has no more threads.
        run(call, BaseException)
