"""Finds connections that have gone silent, without I/O. BEHAVIOUR.md, "Silent connections"."""

from typing import TYPE_CHECKING

from .timers import Timers

if TYPE_CHECKING:
    from .connection import Connection


class LivenessCheck:
    """Closes a connection if a reply is overdue and the server stays silent for a grace period.

    The grace period starts when we notice the overdue reply, so that a client that was paused gets
    a chance to read its socket first.
    """

    __slots__ = ("_connection", "_received_at", "_suspects", "_timers", "watches")

    def __init__(self, timers: Timers, connection: Connection) -> None:
        self._timers = timers
        self._connection = connection
        self._suspects = False
        #: When data last arrived that left a request other than an acquire unanswered.
        self._received_at = 0.0
        #: Whether the timer is set.
        self.watches = False

    def watch(self, asked_at: float) -> None:
        """Set the timer for when the reply to a request sent at `asked_at` becomes overdue."""
        self._look_at(asked_at + self._timers.timing.liveness_timeout)

    def await_reply(self, now: float) -> None:
        """Keep watching after a read that has left a request other than an acquire unanswered."""
        self._received_at = now
        if not self.watches:
            self.watch(now)

    def suspect(self, now: float) -> None:
        """Start a liveness check: the connection will be closed unless data arrives soon."""
        if not self._suspects:
            self._suspects = True
            self._look_at(now + self._timers.timing.liveness_grace)

    def clear(self) -> None:
        """End the liveness check, because data has arrived or the connection has ended."""
        self._suspects = False

    def expired(self, now: float) -> None:
        """Close the connection if its check failed, or start a check if a reply is overdue."""
        self.watches = False
        session = self._connection.session
        if session is None:
            return

        asked_at = session.asked_at
        if asked_at is None and session.owed_count:
            asked_at = self._received_at + self._timers.timing.slow_reply_grace

        is_overdue = asked_at is not None and now >= asked_at + self._timers.timing.liveness_timeout
        if self._suspects:
            self._connection.close_as_silent(now)
            if asked_at is not None and is_overdue:
                self._connection.close_others_as_silent(asked_at, now)
        elif is_overdue:
            self.suspect(now)
        elif asked_at is not None:
            # `asked_at` may be in the future, and a request that is sent meanwhile can be overdue
            # sooner.
            self.watch(min(asked_at, now))

    def _look_at(self, at: float) -> None:
        self.watches = True
        self._timers.set(self, at)
