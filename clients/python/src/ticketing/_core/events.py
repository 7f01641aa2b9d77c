"""Queues events for a broker's listener. BEHAVIOUR.md, "Events"."""

import logging
from collections import deque
from collections.abc import Callable
from contextvars import Context
from functools import partial

from .._config.keys import decoded
from .._config.settings import Address
from .._errors import TicketingError
from .._listener import Listener, run
from .._log import Log


class Events:
    """Keeps events until the engine has done its work, so that the listener can use the broker."""

    __slots__ = ("_listener", "_log", "_queue")

    def __init__(self, listener: Listener | None, log: Log) -> None:
        self._listener = listener
        self._log = log
        self._queue: deque[tuple[Context | None, Callable[[], None]]] = deque()

    def connected(self, address: Address) -> None:
        """Record a connection that has become usable."""
        if self._listener is not None:
            self._add(None, partial(self._listener.connected, str(address)))

    def disconnected(self, address: Address, reason: str) -> None:
        """Record a lost connection or a failed attempt to connect."""
        self._log.log(logging.DEBUG, "connection ended: %s: %s", address, reason)
        if self._listener is not None:
            self._add(None, partial(self._listener.disconnected, str(address), reason))

    def acquire_ended(
        self, keys: tuple[bytes, ...], outcome: object, seconds: float, context: Context | None
    ) -> None:
        """Record the grant or the error of an acquire."""
        listener = self._listener
        if listener is None:
            return
        if isinstance(outcome, TicketingError):
            self._add(context, partial(listener.acquire_failed, decoded(keys), outcome, seconds))
        else:
            self._add(context, partial(listener.acquired, decoded(keys), seconds))

    def release_ended(
        self,
        keys: tuple[bytes, ...],
        outcome: bool | TicketingError,
        seconds: float,
        context: Context | None,
    ) -> None:
        """Record the outcome of a release."""
        if self._listener is not None:
            self._add(context, partial(self._listener.released, decoded(keys), outcome, seconds))

    def report(self, caught: type[BaseException]) -> None:
        """Deliver queued events to the listener, logging its exceptions of type `caught`."""
        while self._queue:
            context, event = self._queue.popleft()
            # Don't use the current context: in an event loop, it may belong to an unrelated call.
            (Context() if context is None else context.copy()).run(run, event, caught, self._log)

    def _add(self, context: Context | None, event: Callable[[], None]) -> None:
        """Queue an event with the context of the call that caused it, or None if no call did."""
        self._queue.append((context, event))
