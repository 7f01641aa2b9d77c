"""Waits for a usable connection, without I/O."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .._errors import CancelledError, ClosedError, TicketingError
from .request import Promise

if TYPE_CHECKING:
    from .engine import Engine


class ReadyCall:
    """Waits until a connection is usable."""

    __slots__ = ("_engine", "_timeout", "began_at", "promise")

    def __init__(
        self, engine: Engine, timeout: float, promise: Promise[bool | TicketingError]
    ) -> None:
        self._engine = engine
        self._timeout = timeout
        self.began_at = 0.0
        self.promise: Promise[bool | TicketingError] | None = promise

    def begin(self, now: float) -> None:
        """Start the call. It may end at once."""
        self.began_at = now
        self._engine.timers.set(self, now + self._timeout)
        self.dispatch(now)

    def dispatch(self, now: float) -> None:
        """End the call if a connection is usable."""
        if self._engine.router.any_usable():
            self._finish(True)
        else:
            self._engine.waiting[self] = None

    def expired(self, now: float) -> None:
        """Handle the timeout."""
        self._finish(self._engine.router.unreachable())

    def cancel(self, now: float) -> None:
        """Cancel the call if it has not ended."""
        if self.promise is not None:
            self._finish(CancelledError())

    def close(self, now: float) -> None:
        """End the call because the broker closes."""
        self._finish(ClosedError())

    def _finish(self, outcome: bool | TicketingError) -> None:
        self._engine.finish_ready(self)
        self.end(outcome)

    def end(self, outcome: bool | TicketingError) -> None:
        """Pass the outcome to the caller."""
        promise, self.promise = self.promise, None
        if promise is not None and not promise.done():
            promise.set_result(outcome)
