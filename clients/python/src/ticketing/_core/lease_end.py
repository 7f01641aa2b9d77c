"""Tells a program that a lease has ended."""

import threading
import time
from collections.abc import Callable
from contextvars import Context

from .lease import Grant
from .timers import Timers


class LeaseEnd:
    """Runs a ticket's on_lease_end callbacks when its lease ends."""

    __slots__ = ("_callbacks", "_grant", "_post", "_run", "_timers")

    def __init__(
        self,
        timers: Timers,
        grant: Grant,
        run: Callable[[Callable[[], object]], None],
        post: Callable[[Callable[[], None]], None],
    ) -> None:
        """Watch a grant. `run` runs one callback, and `post` passes work to the backend."""
        self._timers = timers
        self._grant = grant
        self._run = run
        self._post = post
        self._callbacks: list[Callable[[], object]] = []
        grant.watch(self)

    def add(self, callback: Callable[[], object]) -> None:
        """Add a callback. The caller must then call Engine.watch_lease()."""
        self._callbacks.append(callback)

    def cancel(self) -> None:
        """Drop the callbacks, because the lock is being released."""
        self._callbacks = []
        self._timers.cancel(self)

    def watch(self, now: float) -> None:
        """Schedule the next check. We poll, because suspending the machine shortens the lease."""
        soon = now + self._timers.timing.lease_watch
        self._timers.set(self, min(self._grant.valid_before(), soon))

    def expired(self, now: float) -> None:
        """Run the callbacks if the lease has ended, or else check again later."""
        if now < self._grant.valid_before():
            self.watch(now)
        else:
            self._tell()

    def outlive_engine(self) -> None:
        """Watch the lease in a thread, because work may continue after the broker has closed."""
        self._timers.cancel(self)
        try:
            threading.Thread(
                target=self._wait, name="ticketing-lease-end", daemon=True, context=Context()
            ).start()
        except RuntimeError:  # Python is shutting down, or the system has no more threads.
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
