"""Lets a thread cancel the calls of others."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator


class Cancellation:
    """Lets another thread, or a signal handler, cancel acquires. It cannot be reset."""

    # There is no lock: a signal handler could wait for the thread that it interrupts. Each change
    # is one atomic operation.

    def __init__(self) -> None:
        self._cancelled = False
        self._callbacks: dict[Callable[[], None], None] = {}

    def cancel(self) -> None:
        """Cancel all acquires that use this object, also later ones."""
        self._cancelled = True
        for callback in list(self._callbacks):
            callback()

    @contextlib.contextmanager
    def _watch(self, callback: Callable[[], None]) -> Iterator[None]:
        """Call the callback when cancelled, or at once if that has happened. It may come twice."""
        self._callbacks[callback] = None
        try:
            if self._cancelled:
                callback()
            yield
        finally:
            self._callbacks.pop(callback, None)
