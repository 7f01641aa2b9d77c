"""A lock whose lease is renewed, without I/O. BEHAVIOUR.md, "Long holds"."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from .. import _wire as wire
from .._errors import ReleaseUnconfirmedError, TicketingError
from .._limits import RENEWALS_PER_LEASE
from .lease import Grant, Moment
from .release import ReleaseCall
from .request import Promise, Request, is_not_serving

if TYPE_CHECKING:
    from .._config.settings import Terms
    from .engine import Engine
    from .session import Session
    from .timers import TimerOwner


class Renewal(ReleaseCall):
    """Asks the server to begin a lease again. It is sent like a release, and causes no event."""

    __slots__ = ("_ended",)

    def __init__(
        self, engine: Engine, hold: Hold, ended: Callable[[bool | TicketingError, float], None]
    ) -> None:
        super().__init__(engine, (wire.RENEWAL_MARKER, hold.key), hold.token, 0.0)
        self._ended: Callable[[bool | TicketingError, float], None] | None = ended

    def stop(self) -> None:
        """Send no more attempts, and ignore their answers."""
        self.connection = self._waiters = self._ended = None
        self._engine.waiting.pop(self, None)
        self._engine.timers.cancel(self)

    def _time_out(self, now: float) -> None:
        self._finish(ReleaseUnconfirmedError(), now)

    def _finish(self, outcome: bool | TicketingError, now: float) -> None:
        ended = self._ended
        self.stop()
        if ended is not None:
            ended(outcome, now)


class LaterRenewal(Renewal):
    """A renewal while the work goes on. No refusal ends it, because another node may accept it."""

    __slots__ = ("_hold",)

    def __init__(
        self, engine: Engine, hold: Hold, ended: Callable[[bool | TicketingError, float], None]
    ) -> None:
        super().__init__(engine, hold, ended)
        self._hold = hold

    def dispatch(self, now: float) -> None:
        """Queue the request, unless the hold has ended or stopped."""
        if self._hold.is_stopped or self._hold.valid_before() <= now:
            self._time_out(now)
        else:
            super().dispatch(now)

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """Take every refusal for NotActive."""
        if op == wire.REFUSED and not is_not_serving(op, value):
            value = wire.NOT_ACTIVE
            for connection in self._engine.connections:
                if connection.session is session:
                    self._engine.router.pass_over(connection)
        super().answered(session, op, value, since, now)


class Hold(Grant):
    """A grant that lasts until its bound, as long as the server confirms renewals in time."""

    __slots__ = (
        "_askers",
        "_began",
        "_ended_at",
        "_engine",
        "_lease",
        "_renewal",
        "_term",
        "_term_aside",
        "_watcher",
        "is_stopped",
        "key",
    )

    def __init__(self, engine: Engine, key: bytes, token: int, terms: Terms, now: float) -> None:
        """Create the hold of a grant that has just come. The key is its first."""
        #: The beginning of the last renewal.
        self._began = (now, engine.clocks.wall() - now)
        super().__init__(token, self._began, terms.hold_max, now, engine.clocks)
        self._engine = engine
        self.key = key
        self._lease = terms.lease
        #: The lease that the last confirmed renewal began. No caller sees it before the first.
        self._term = self._new_term(self._began)
        #: The same for the renewals of a RenewalThread. Only its thread changes it.
        self._term_aside = self._term
        self.is_stopped = False
        self._ended_at: float | None = None
        self._renewal: Renewal | None = None
        self._watcher: TimerOwner | None = None
        #: They wait for the end of the renewal that is under way.
        self._askers: list[Promise[bool]] = []

    def valid_before(self) -> float:
        """Return the end of the hold. Once any thread has seen it pass, it moves no more.

        A lock could be left locked by a fork or a signal handler, so the end is latched instead.
        """
        now = self._clocks.monotonic()
        end = min(self._lease_end(), super().valid_before())
        if end <= now and self._ended_at is None:
            self._ended_at = end
        return end if self._ended_at is None else self._ended_at

    @property
    def overdue_at(self) -> float:
        """When half of the lease is over. Never, if the lease reaches the bound already."""
        end = self._lease_end()
        return end - self._lease / 2 if end < super().valid_before() else inf

    def begin(self, ended: Callable[[bool | TicketingError, float], None], now: float) -> None:
        """Send the first renewal, which shows whether the server allows long holds."""
        self._engine.holds.add(self)
        self._renewal = Renewal(self._engine, self, ended)
        self._renewal.begin(now + self._engine.timing.release_window, now)

    def go_on(self) -> None:
        """Plan the next renewal."""
        self._renewal = None
        self._engine.timers.set(self, self._began[0] + self._lease / RENEWALS_PER_LEASE)
        self._wake_askers()

    def ask(self, asker: Promise[bool], now: float) -> None:
        """Renew the lease at once, to learn whether the lock is still held."""
        self._askers.append(asker)
        if self.is_stopped:
            self._wake_askers()
        elif self._renewal is None:
            self._engine.timers.set(self, now)

    def _wake_askers(self) -> None:
        while self._askers:
            if not (asker := self._askers.pop()).done():
                asker.set_result(True)

    def expired(self, now: float) -> None:
        """Begin the next renewal, unless the lease reaches the bound already."""
        if self._lease_end() >= super().valid_before():
            self.stop()
            return
        self._began = (now, self._clocks.wall() - now)
        self._renewal = LaterRenewal(self._engine, self, self.renewed)
        self._renewal.begin(self.valid_before(), now)

    def renewed(self, outcome: bool | TicketingError, now: float) -> None:
        """Handle the end of a later renewal."""
        # Without an answer, the hold has time left only if a RenewalThread has renewed it.
        if outcome is not False and now < self.valid_before():
            if outcome is True:
                self._term = self._new_term(self._began)
            self.go_on()
            return
        if outcome is False and self._ended_at is None:
            self._ended_at = now
        if self._watcher is not None:
            self._engine.timers.set(self._watcher, now)
        self.stop()

    def renewed_aside(self, began: Moment, outcome: bool | TicketingError, now: float) -> None:
        """Handle the end of a RenewalThread's renewal, in its thread."""
        if self.is_stopped or self.valid_before() <= now:
            return
        if outcome is True:
            self._term_aside = self._new_term(began)
        elif outcome is False:
            self._ended_at = now

    def watch(self, watcher: TimerOwner) -> None:
        """Wake the watcher at once if the hold is lost."""
        self._watcher = watcher

    def stop(self) -> None:
        """Renew the lease no more."""
        self.is_stopped = True
        if self._renewal is not None:
            self._renewal.stop()
        self._renewal = self._watcher = None
        self._engine.timers.cancel(self)
        self._engine.holds.discard(self)
        self._wake_askers()

    def _lease_end(self) -> float:
        return max(self._term.valid_before(), self._term_aside.valid_before())

    def _new_term(self, began: Moment) -> Grant:
        return Grant(self.token, began, self._lease, self.received_at, self._clocks)
