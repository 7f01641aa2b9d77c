"""Finds connections that have gone silent, without I/O. BEHAVIOUR.md, "Silent connections"."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .timers import Timers

if TYPE_CHECKING:
    from .connection import Connection


class LivenessCheck:
    """Suspects a connection whose server owes an answer, and closes it if still no byte comes.

    The second look counts from the suspicion: a client that was stopped has to read first.
    """

    __slots__ = ("_connection", "_suspects", "_timers", "watches")

    def __init__(self, timers: Timers, connection: Connection) -> None:
        self._timers = timers
        self._connection = connection
        self._suspects = False
        #: Whether it has a deadline.
        self.watches = False

    def watch(self, asked_at: float) -> None:
        """Look at the connection when the answer to a release, withdrawal or probe is overdue."""
        self._look_at(asked_at + self._timers.timing.liveness_timeout)

    def suspect(self, now: float) -> None:
        """Close the connection soon, unless a byte comes."""
        if not self._suspects:
            self._suspects = True
            self._look_at(now + self._timers.timing.liveness_grace)

    def clear(self) -> None:
        """End the suspicion, because a byte has come or the connection has ended."""
        self._suspects = False

    def expired(self, now: float) -> None:
        """Suspect the connection, close it, or look again later."""
        self.watches = False
        session = self._connection.session
        if session is None or not session.may_be_suspected:
            return
        asked_at = session.asked_at
        is_overdue = asked_at is not None and now >= asked_at + self._timers.timing.liveness_timeout
        if self._suspects:
            self._connection.close_as_silent(now)
            if asked_at is not None and is_overdue:
                self._connection.close_others_as_silent(asked_at, now)
        elif is_overdue:
            self.suspect(now)
        elif asked_at is not None:
            self.watch(asked_at)

    def _look_at(self, at: float) -> None:
        self.watches = True
        self._timers.set(self, at)
