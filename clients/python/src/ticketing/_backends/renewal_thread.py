"""Renews long holds while blocking code is delaying the event loop."""

import asyncio
import contextlib
import dataclasses
import logging
from functools import partial
from math import inf

from .._config.settings import Settings
from .._core.engine import Engine
from .._core.renewal import Hold
from .thread import ThreadBackend

_LOGGER = logging.getLogger("ticketing")


class RenewalThread:
    """A thread that renews overdue holds when the event loop doesn't respond.

    A renewal takes four iterations of the loop, so code that blocks each iteration for a quarter of
    the lease would lose the hold. This thread opens its own connections when it first needs them.
    It renews each hold only once until the loop responds again, so a hung loop still loses its
    locks.
    """

    def __init__(self, engine: Engine, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        """Start a thread that watches the long holds of `engine`, which runs in `loop`."""
        self._served = engine
        self._loop = loop
        settings = dataclasses.replace(settings, listener=None)
        self.backend = ThreadBackend(settings, engine.timers.timing)

        self._has_connected = False
        self._look_at = inf
        #: Whether the loop has been asked for a sign of life, and has not given it yet.
        self._awaits_loop = False
        #: The holds that this thread has tried to renew since it last asked the loop to respond.
        self._helped: set[Hold] = set()

    @classmethod
    def start(
        cls, engine: Engine, settings: Settings, loop: asyncio.AbstractEventLoop
    ) -> RenewalThread | None:
        """Start the thread, or log a warning and return None if that isn't possible."""
        try:
            return cls(engine, settings, loop)
        except (OSError, RuntimeError) as error:
            _LOGGER.warning("no thread can renew long holds while the loop is busy: %s", error)
            return None

    def watch(self, hold: Hold) -> None:
        """Schedule a check for when a new hold becomes overdue. Call this in the event loop."""
        self.backend.submit(partial(self._look_by, hold.overdue_at))

    def _answer(self) -> None:
        self._awaits_loop = False

    # These methods run in the renewal thread.

    def _look_by(self, at: float) -> None:
        self._look_at = min(self._look_at, at)
        self.backend.engine.timers.set(self, self._look_at)

    def expired(self, now: float) -> None:
        """Renew overdue holds if the loop isn't responding, and schedule the next check."""
        self._look_at = inf
        if self._loop.is_closed() or self._served.closed:
            self.backend.stop()
            return

        holds = self._served.holds
        overdue = [hold for hold in holds if hold.overdue_at <= now]
        if overdue and not self._awaits_loop:
            self._ask_loop()
        elif self._loop.is_running():
            for hold in overdue:
                self._renew(hold, now)

        if holds:
            soonest = now + self.backend.engine.timers.timing.loop_answer
            self._look_by(max(soonest, min(hold.overdue_at for hold in holds)))

    def _ask_loop(self) -> None:
        self._helped.clear()
        self._awaits_loop = True
        with contextlib.suppress(RuntimeError):  # The loop has closed.
            self._loop.call_soon_threadsafe(self._answer)

    def _renew(self, hold: Hold, now: float) -> None:
        if hold in self._helped:
            return
        self._helped.add(hold)

        engine = self.backend.engine
        if not self._has_connected:
            self._has_connected = True
            engine.start(now)
        engine.renew_in_thread(hold, now)
