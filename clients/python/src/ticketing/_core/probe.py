"""Probes, which show that waiting acquires are not granted yet. BEHAVIOUR.md, "Lease"."""

from typing import TYPE_CHECKING

from .. import _wire as wire
from .request import was_not_taken
from .timers import Timers

if TYPE_CHECKING:
    from .connection import Connection
    from .lease import Moment
    from .request import Request
    from .session import Session


class Prober:
    """Probes the server once a second while acquires are queued and no other replies arrive.

    A reply shows that those acquires hadn't been granted when the probe was sent, so their leases
    can be counted from then. A probe is a withdrawal of its own request id, so it changes nothing.
    If the server stays silent, the connection is closed.
    """

    __slots__ = ("_asked_at", "_timers", "_watched", "_watches", "connection", "session")

    def __init__(self, timers: Timers, connection: Connection) -> None:
        self._timers = timers
        self._watched = connection
        #: Whether the timer is set.
        self._watches = False
        self._asked_at = 0.0
        # The connection and session of the unanswered probe, if there is one.
        self.connection: Connection | None = None
        self.session: Session[Request] | None = None

    def watch(self, now: float) -> None:
        """Start the timer that checks whether queued acquires need a probe."""
        if not self._watches:
            self._watches = True
            self._timers.set(self, now + self._timers.timing.probe_pause)

    def expired(self, now: float) -> None:
        """Send a probe if one is due, or start a liveness check if the last probe timed out."""
        self._watches = False
        pause = self._timers.timing.probe_pause
        session = self._watched.session
        if session is None or not session.answers_probes:
            return

        since = session.undecided_since()
        if since is None:
            return

        is_due = now >= since + pause
        self._watches = True
        self._timers.set(self, (now if is_due else since) + pause)

        if is_due and self.connection is None:
            self._submit(now)
        elif is_due and now >= self._asked_at + self._timers.timing.answer_grace:
            self._watched.close_if_silent(now - self._timers.timing.answer_grace, now)

    def ask(self, now: float) -> None:
        """Send a probe for a liveness check, unless one is already unanswered."""
        if self.connection is None:
            self._submit(now)

    def _submit(self, now: float) -> None:
        self._asked_at = now
        self._watched.submit(self)

    def send(self, session: Session[Request], now: float) -> bytes:
        """Encode the probe as a withdrawal of the request id that it is about to get."""
        self.session = session
        return session.withdraw(self, session.last_id + 1)

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """Handle a probe's reply, and stop probing if the server refuses it."""
        self.connection = None
        self.session = None
        # Keep probing a node that merely isn't the leader, because it may become the leader later.
        if op != wire.INDETERMINATE and not was_not_taken(op, value):
            session.withdrawal_answered(op)
            session.answers_probes = op == wire.RELEASE

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """Forget the probe. It is never sent again."""
        self.connection = None
        self.session = None
