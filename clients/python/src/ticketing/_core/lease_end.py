"""Tells a program that a lease has ended."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from .lease import Grant
from .timers import Timers


class LeaseEnd:
    """The functions to call at the end of a lease. It has a deadline while the lock is held."""

    __slots__ = ("_callbacks", "_grant", "_post", "_run", "_timers")

    def __init__(
        self,
        timers: Timers,
        grant: Grant,
        run: Callable[[Callable[[], object]], None],
        post: Callable[[Callable[[], None]], None],
    ) -> None:
        """Create it with the function that runs the others, and the broker's _post."""
        self._timers = timers
        self._grant = grant
        self._run = run
        self._post = post
        self._callbacks: list[Callable[[], object]] = []
        grant.watch(self)

    def add(self, callback: Callable[[], object]) -> None:
        """Add a function. Then the engine has to watch the lease."""
        self._callbacks.append(callback)

    def cancel(self) -> None:
        """Call no function, because the lock is being released."""
        self._callbacks = []
        self._timers.cancel(self)

    def watch(self, now: float) -> None:
        """Look again soon, because a suspension of the machine can bring the end forward."""
        soon = now + self._timers.timing.lease_watch
        self._timers.set(self, min(self._grant.valid_before(), soon))

    def expired(self, now: float) -> None:
        """Call the functions if the lease has ended."""
        if now < self._grant.valid_before():
            self.watch(now)
        else:
            self._tell()

    def outlive_engine(self) -> None:
        """Wait in a thread, because the work may go on after the broker has closed."""
        self._timers.cancel(self)
        try:
            threading.Thread(target=self._wait, name="ticketing-lease-end", daemon=True).start()
        except RuntimeError:  # Python ends, or the system has no more threads.
            if threading.main_thread().is_alive():
                self._tell()

    def _wait(self) -> None:
        while self._callbacks:
            left = self._grant.valid_before() - self._timers.clocks.monotonic()
            if left <= 0:
                self._post(self._tell)
                return
            time.sleep(min(left, self._timers.timing.lease_watch))

    def _tell(self) -> None:
        callbacks, self._callbacks = self._callbacks, []
        for callback in callbacks:
            self._run(callback)
