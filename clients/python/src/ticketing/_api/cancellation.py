"""Lets one thread cancel acquires that are blocking other threads."""

import contextlib
from collections.abc import Callable, Iterator


class Cancellation:
    """Lets another thread, or a signal handler, cancel blocking acquires.

    Pass it to Broker.acquire() as `cancellation`, and call cancel() to stop the wait. It can't be
    reset afterwards.
    """

    # This class uses no lock, because a signal handler could deadlock with the thread that it
    # interrupts. Each change is one atomic operation.

    def __init__(self) -> None:
        self._cancelled = False
        self._callbacks: dict[Callable[[], None], None] = {}

    def cancel(self) -> None:
        """Make pending and future acquires that use this object raise CancelledError."""
        self._cancelled = True
        for callback in list(self._callbacks):
            callback()

    @contextlib.contextmanager
    def _watch(self, callback: Callable[[], None]) -> Iterator[None]:
        """Run the callback if cancel() is called before or during the block. It may run twice."""
        self._callbacks[callback] = None
        try:
            if self._cancelled:
                callback()
            yield
        finally:
            self._callbacks.pop(callback, None)
