"""Waits for a usable connection, without I/O."""

from .._errors import CancelledError, TicketingError
from .request import Promise
from .router import Router
from .timers import Timers


class ReadyCall:
    """Waits until a connection is usable."""

    __slots__ = ("_promise", "_router", "_timers", "began_at")

    def __init__(
        self, router: Router, timers: Timers, promise: Promise[bool | TicketingError], now: float
    ) -> None:
        self._router = router
        self._timers = timers
        self._promise: Promise[bool | TicketingError] | None = promise
        self.began_at = now

    def begin(self, deadline: float, now: float) -> None:
        """Start the call. It may end at once."""
        self._timers.set(self, deadline)
        self.dispatch(now)

    def dispatch(self, now: float) -> None:
        """End the call if a connection is usable."""
        if self._router.any_usable():
            self.end(True)
        else:
            self._router.wait(self)

    def expired(self, now: float) -> None:
        """Handle the timeout."""
        self.end(self._router.unreachable())

    def cancel(self) -> None:
        """Cancel the call if it has not ended."""
        self.end(CancelledError())

    def end(self, outcome: bool | TicketingError) -> None:
        """Pass the outcome to the caller."""
        self._router.stop_waiting(self)
        self._timers.cancel(self)
        promise, self._promise = self._promise, None
        if promise is not None and not promise.done():
            promise.set_result(outcome)
