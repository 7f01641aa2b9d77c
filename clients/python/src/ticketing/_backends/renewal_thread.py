"""Renews the long holds of an event loop that runs long steps."""

from __future__ import annotations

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
    """A thread that renews a hold if the loop has not done so in time, and does not answer.

    A renewal takes four rounds of the loop, so steps of a quarter of the lease would lose the
    hold. The thread has connections of its own, which it opens when it first needs them. It renews
    a hold once for each sign of life, so a loop that hangs still loses its locks.
    """

    def __init__(self, engine: Engine, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        """Start the thread for the holds of the loop's engine."""
        self._served = engine
        self._loop = loop
        settings = dataclasses.replace(settings, listener=None)
        self.backend = ThreadBackend(settings, engine.timers.timing)
        self._has_connected = False
        self._look_at = inf
        #: Whether the loop has been asked for a sign of life, and has not given it yet.
        self._awaits_loop = False
        #: The holds that were renewed since the loop was asked.
        self._helped: set[Hold] = set()

    @classmethod
    def start(
        cls, engine: Engine, settings: Settings, loop: asyncio.AbstractEventLoop
    ) -> RenewalThread | None:
        """Return None if the system lacks the means. The loop then renews its holds alone."""
        try:
            return cls(engine, settings, loop)
        except (OSError, RuntimeError) as error:
            _LOGGER.warning("no thread can renew long holds while the loop is busy: %s", error)
            return None

    def watch(self, hold: Hold) -> None:
        """Look at a new hold in time. Call it in the loop."""
        self.backend.submit(partial(self._look_by, hold.overdue_at))

    def _answer(self) -> None:
        self._awaits_loop = False

    # In the thread.

    def _look_by(self, at: float) -> None:
        self._look_at = min(self._look_at, at)
        self.backend.engine.timers.set(self, self._look_at)

    def expired(self, now: float) -> None:
        """Act on the holds that are overdue, and plan the next look."""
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
        engine.renew_aside(hold, now)
