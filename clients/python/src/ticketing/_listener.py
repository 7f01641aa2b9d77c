"""The events of a broker, for metrics and logs. BEHAVIOUR.md, "Events"."""

from __future__ import annotations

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
    """Gets the events of a broker. Override the methods that you need.

    They are called in the event loop or in the broker's thread, so they must return soon. They may
    use the broker, but cannot wait for it: the blocking calls raise RuntimeError there. Times are
    in seconds.
    """

    def connected(self, address: str) -> None:
        """Handle a connection that has become usable."""

    def disconnected(self, address: str, reason: str) -> None:
        """Handle the end of a connection, or a failed attempt to connect."""

    def acquired(self, keys: tuple[str, ...], seconds: float) -> None:
        """Handle an acquire that was granted. The time is that since the call began."""

    def acquire_failed(self, keys: tuple[str, ...], error: TicketingError, seconds: float) -> None:
        """Handle an acquire that failed or was cancelled. The time is that since the call began."""

    def released(
        self, keys: tuple[str, ...], outcome: bool | TicketingError, seconds: float
    ) -> None:
        """Handle the end of a release, in the background too.

        The outcome is that of release(), or its error. The time is that since the grant.
        """


def run(
    callback: Callable[[], object],
    caught: type[BaseException] = Exception,
    log: logging.Logger | Log = _LOGGER,
) -> None:
    """Call a function of the program. Its exceptions do not disturb the broker."""
    try:
        callback()
    except caught as error:
        message = "a function that the broker has called raised an exception"
        log.log(logging.ERROR, message, exc_info=error)


def run_in_loop(callback: Callable[[], object]) -> None:
    """Call a function of the program in the running event loop. A coroutine becomes a task."""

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
    """Call a function of the program in a thread of its own, where it can wait for the broker.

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
