"""Releases and withdrawals that go on after their time. BEHAVIOUR.md, "Release"."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from .._errors import ReleaseUnconfirmedError, TicketingError
from .release import ReleaseCall
from .request import Request

if TYPE_CHECKING:
    from .engine import Engine
    from .lease import Moment
    from .session import Session

#: Pauses end together this often, because each wake-up looks at all deadlines of the broker.
_STEPS_PER_SECOND = 32


class BackgroundRetry(ReleaseCall):
    """Takes over an unconfirmed release or withdrawal, because a server can save its locks.

    No caller waits for it, not even close(), and it causes no event.
    """

    __slots__ = ("_withdraws",)

    def __init__(self, engine: Engine, call: ReleaseCall, withdraws: bool) -> None:
        super().__init__(engine, call.keys, call.token, 0.0)
        self._withdraws = withdraws
        self._silent = call._silent
        self._deadline = call.began_at + engine.timing.background_window
        self.began_at = call.began_at

    def resume(self, now: float) -> None:
        """Go on after a pause, or as soon as there is a connection."""
        if self._engine.router.any_usable():
            self._pause(now)
        else:
            self.dispatch(now)

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """End after a definite answer. Otherwise try again."""
        if self._withdraws:
            session.withdrawal_answered(op)
        super().answered(session, op, value, since, now)

    def _pause(self, now: float) -> None:
        at = now + self._engine.timing.background_pause
        at = math.ceil(at * _STEPS_PER_SECOND) / _STEPS_PER_SECOND
        self._engine.timers.set(self, min(at, self._deadline))

    def _time_out(self, now: float) -> None:
        self._finish(ReleaseUnconfirmedError(), now)

    def _finish(self, outcome: bool | TicketingError, now: float) -> None:
        self.connection = self._waiters = None
        self._engine.finish_leftover(self)
