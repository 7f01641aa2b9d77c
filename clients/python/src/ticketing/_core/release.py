"""A release, as a state machine without I/O. BEHAVIOUR.md, "Release"."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .. import _wire as wire
from .._config.keys import decoded
from .._errors import ReleaseUnconfirmedError, TicketingError, rejected
from .request import Pauses, Promise, Request, was_not_taken

if TYPE_CHECKING:
    from .._listener import Listener
    from .connection import Connection
    from .engine import Engine
    from .lease import Moment
    from .session import Session


class ReleaseCall:
    """A release. It is sent until the server gives a definite answer, for up to 5 s.

    After that, a leftover goes on in the background.
    """

    __slots__ = (
        "_deadline",
        "_engine",
        "_granted_at",
        "_leftover",
        "_pauses",
        "_silent",
        "_waiters",
        "began_at",
        "connection",
        "keys",
        "outcome",
        "session",
        "token",
    )

    _deadline: float
    began_at: float

    def __init__(
        self, engine: Engine, keys: tuple[bytes, ...], token: int, granted_at: float
    ) -> None:
        self._engine = engine
        self._granted_at = granted_at
        self.keys = keys
        self.token = token
        #: True if the lock was released, False if it was no longer held. An error is not kept: it
        #: refers to its callers, which refer to the ticket.
        self.outcome: bool | None = None
        #: The connection and the session of the last attempt.
        self.connection: Connection | None = None
        self.session: Session[Request] | None = None
        #: Sessions with an unanswered attempt, in the order of the attempts.
        self._silent: tuple[Session[Request], ...] = ()
        self._pauses: Pauses | None = None
        self._leftover: ReleaseCall | None = None
        self._waiters: list[Promise[bool | TicketingError]] | None = []

    def join(self, promise: Promise[bool | TicketingError] | None) -> None:
        """Pass the outcome to this promise too, if there is one. The call must not have failed."""
        if promise is None:
            return
        if self._waiters is not None:
            self._waiters.append(promise)
        else:
            assert self.outcome is not None
            promise.set_result(self.outcome)

    @property
    def failed(self) -> bool:
        """Whether the call has ended with an error."""
        return self._waiters is None and self.outcome is None

    def begin(self, deadline: float, now: float) -> None:
        """Start the call. It may end at once."""
        self.began_at = now
        self._deadline = deadline
        self.dispatch(now)

    def dispatch(self, now: float) -> None:
        """Queue the request, preferably on a connection without an unanswered attempt."""
        engine = self._engine
        router = engine.router
        connection = router.choose_besides(self._silent) if self._silent else router.choose()
        if connection is None:
            engine.waiting[self] = None
            engine.timers.set(self, self._deadline)
        else:
            connection.submit(self)
            until = now + engine.timing.release_attempt
            engine.timers.set(self, until if until < self._deadline else self._deadline)

    def send(self, session: Session[Request], now: float) -> bytes:
        """Encode the request."""
        self.session = session
        return session.release(self, self.token, self.keys)

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """End the call after a definite answer to any attempt. Otherwise retry it."""
        if self._waiters is None:
            if self._leftover is not None:
                self._leftover.answered(session, op, value, since, now)
        elif op in wire.RELEASES:
            self._finish(True, now)
        elif op == wire.NOT_HELD:
            self._finish(False, now)
        elif op == wire.REFUSED and not was_not_taken(op, value):
            self._finish(rejected(value, self.keys), now)
        else:
            self.lost(session, now)

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """Retry the release. This is safe, because the token can release only this grant."""
        if self._waiters is None or session is not self.session:
            return
        self.connection = self.session = None
        self._pause(now)

    def _pause(self, now: float) -> None:
        if self._pauses is None:
            self._pauses = Pauses(self._engine.timing)
        self._engine.timers.set(self, min(now + self._pauses.next(), self._deadline))

    def expired(self, now: float) -> None:
        """Act on the end of a pause, of an attempt, or of the window."""
        if self.connection is not None and self.connection.session is not None:
            sessions = [
                connection.session
                for connection in self._engine.connections
                if connection is not self.connection
            ]
            self._silent = (*filter(sessions.__contains__, self._silent), self.connection.session)
        self.connection = self.session = None
        if now >= self._deadline:
            self._time_out(now)
        else:
            self.dispatch(now)

    def _time_out(self, now: float) -> None:
        self._finish(ReleaseUnconfirmedError(), now)
        self._leave_over(now)

    def _leave_over(self, now: float) -> None:
        self._leftover = self._engine.leave_over(self, now, withdraws=False)

    def supersede(self, now: float) -> None:
        """Stop going on in the background, because another call releases the same lock."""
        if self._leftover is not None:
            self._leftover.close(now)

    def close(self, now: float) -> None:
        """End the call because the broker closes."""
        self._finish(ReleaseUnconfirmedError(), now)

    def _finish(self, outcome: bool | TicketingError, now: float) -> None:
        self.connection = None
        # Must come first: after the last release, the broker may end.
        self.end(outcome, now)
        self._engine.finish_release(self, now)

    def end(self, outcome: bool | TicketingError, now: float) -> None:
        """Pass the outcome to all callers."""
        if self._engine.listener is not None:
            self._tell(self._engine.listener, outcome, now)
        waiters, self._waiters = self._waiters, None
        if not isinstance(outcome, TicketingError):
            self.outcome = outcome
        for promise in waiters or ():
            if not promise.done():
                promise.set_result(outcome)

    def _tell(self, listener: Listener, outcome: bool | TicketingError, now: float) -> None:
        seconds = now - self._granted_at
        self._engine.tell(listener.released, decoded(self.keys), outcome, seconds)
