"""The engine of a broker: turns calls into bytes and bytes into outcomes, without I/O.

The backend passes calls, received bytes, lost connections and the time to the engine. It performs
the engine's actions, then writes the output of its connections, and calls it again at the next
deadline. The engine is not thread-safe. It reads clocks only to notice a suspension of the machine.
"""

from __future__ import annotations

import logging
import random
from collections import deque
from collections.abc import Callable
from functools import partial
from operator import attrgetter

from .. import _wire as wire
from .._config.settings import Settings
from .._errors import ClientCapacityError, ClosedError, IndeterminateError, ReleaseUnconfirmedError
from .._limits import BACKGROUND_RETRY_COUNT_MAX, CONNECTIONS_SINGLE, Timing
from .._listener import run
from .acquire import AcquireCall
from .connection import Action, Connection, Phase
from .lease import Clocks
from .lease_end import LeaseEnd
from .ready import ReadyCall
from .release import ReleaseCall
from .renewal import Hold
from .request import Request
from .retry import BackgroundRetry
from .router import Router
from .session import Session
from .timers import Timers
from .withdrawal import LostWithdrawal, Withdrawal

_LOGGER = logging.getLogger("ticketing")
_CLOCKS = Clocks()


class _Drain:
    """Ends the broker if pending releases and withdrawals take too long while it closes."""

    __slots__ = ("_engine",)

    def __init__(self, engine: Engine) -> None:
        self._engine = engine

    def expired(self, now: float) -> None:
        self._engine.terminate(now)


def _jitter() -> float:
    """Return the part of a back-off pause to wait, so that clients do not come back together."""
    return random.uniform(0.5, 1)


class Engine:
    """The connections and calls of one broker."""

    def __init__(
        self,
        settings: Settings,
        timing: Timing,
        jitter: Callable[[], float] = _jitter,
        clocks: Clocks = _CLOCKS,
    ) -> None:
        self.settings = settings
        self.timing = timing
        self.jitter = jitter
        self.clocks = clocks
        self.listener = settings.listener
        #: Events for the listener. They wait until the engine has done its work, so that the
        #: listener can use the broker.
        self._events: deque[Callable[[], None]] = deque()
        self.timers = Timers()
        #: Actions for the backend, in order. The backend clears the list.
        self.actions: list[tuple[Action, Connection]] = []
        #: Connections with output for the backend. The backend removes them, the oldest first.
        self.writable: dict[Connection, None] = {}
        #: Calls that wait for a usable connection.
        self.waiting: dict[AcquireCall | ReleaseCall | ReadyCall, None] = {}
        #: Ended acquires that an older server keeps in its queue. They count as pending.
        self.kept: set[AcquireCall] = set()
        #: Long holds whose leases are renewed.
        self.holds: set[Hold] = set()
        #: Whether new acquires are refused.
        self.closing = False
        #: Whether all calls and connections have ended.
        self.closed = False
        self._acquires: set[AcquireCall] = set()
        self._releases: set[ReleaseCall] = set()
        self._withdrawals: set[Withdrawal | LostWithdrawal] = set()
        self._leftovers: set[BackgroundRetry] = set()
        #: The latest time at which an acquire was first sent, in µs.
        self._last_place = 0
        #: The message for calls that come too late, if it is not the usual one.
        self._cause: str | None = None
        self._drain = _Drain(self)
        self.connections = self._make_connections()
        self.router = Router(self.connections, settings.token)

    def _make_connections(self) -> list[Connection]:
        fingerprint = self.settings.domain.fingerprint
        if fingerprint is None:
            address = self.settings.addresses[0]
            return [
                Connection(self, address, None, wire.Identity.single())
                for _ in range(CONNECTIONS_SINGLE)
            ]
        return [
            Connection(self, address, slot, wire.Identity.member(fingerprint, self.settings.voters))
            for slot, address in enumerate(self.settings.addresses)
        ]

    # Inputs.

    def start(self, now: float) -> None:
        """Start to connect."""
        for connection in self.connections:
            connection.connect(now)

    def acquire(self, call: AcquireCall, now: float) -> None:
        """Start an acquire, unless too many are pending."""
        if self.closing:
            call.end(ClosedError(self._cause), now)
        elif len(self._acquires) + len(self.kept) >= self.settings.pending_limit:
            call.end(ClientCapacityError(), now)
        else:
            self._acquires.add(call)
            call.begin(now)

    def release(self, call: ReleaseCall, now: float) -> None:
        """Start a release. A closing broker still carries it out."""
        if self.closed:
            call.end(ClosedError(self._cause), now)
        else:
            self._releases.add(call)
            call.begin(now + self.timing.release_window, now)

    def ready(self, call: ReadyCall, now: float) -> None:
        """Start to wait for a usable connection."""
        if self.closing:
            call.end(ClosedError(self._cause))
        else:
            call.begin(now)

    def tick(self, now: float) -> None:
        """Handle all deadlines that have passed."""
        self.timers.expire(now)

    def close(self, now: float) -> None:
        """Refuse new calls, end acquires, and wait for releases and withdrawals."""
        if self.closing:
            return
        self.closing = True
        for acquire in list(self._acquires):
            acquire.close(now)
        for hold in list(self.holds):
            hold.stop()
        for call in list(self.waiting):
            if isinstance(call, ReadyCall):
                call.close(now)
        self.timers.set(self._drain, now + self.timing.close_drain)
        self._end_if_drained(now)

    def terminate(self, now: float) -> None:
        """End all calls and connections."""
        self.closed = True  # Must come first: ending the last release calls this method again.
        self.timers.cancel(self._drain)
        for call in (*self._releases, *self._withdrawals, *self._leftovers):
            call.close(now)
        for connection in self.connections:
            connection.close(now)
        self._hand_over_notices()

    def _hand_over_notices(self) -> None:
        for owner in self.timers.owners():
            if isinstance(owner, LeaseEnd):
                owner.outlive_engine()

    def crash(self, error: BaseException, now: float) -> None:
        """End all calls after an unexpected error. It relies on as little state as possible."""
        self.closing = self.closed = True
        self._cause = f"the broker has stopped after {error!r}; create a new one"
        acquires, self._acquires = self._acquires, set()
        releases, self._releases = self._releases, set()
        waiting, self.waiting = self.waiting, {}
        self._hand_over_notices()
        self.timers = Timers()
        self.writable.clear()
        self.actions = [(Action.DISCONNECT, connection) for connection in self.connections]
        for connection in self.connections:
            connection.phase, connection.session = Phase.IDLE, None
        for acquire in acquires:
            acquire.end(IndeterminateError() if acquire.was_sent else ClosedError(self._cause), now)
        for release in releases:
            release.end(ReleaseUnconfirmedError(), now)
        for call in waiting:
            if isinstance(call, ReadyCall):
                call.end(ClosedError(self._cause))
        _LOGGER.error("the broker has stopped after an unexpected error", exc_info=error)

    def report(self, caught: type[BaseException] = Exception) -> None:
        """Call the listener, which may call the engine. These of its exceptions are logged."""
        while self._events:
            run(self._events.popleft(), caught)

    def next_writable(self) -> Connection:
        """Remove the connection whose output has waited longest, and return it."""
        connection = next(iter(self.writable))
        del self.writable[connection]
        return connection

    # For calls and connections.

    def tell(self, event: Callable[..., None], *values: object) -> None:
        """Keep an event for the listener."""
        self._events.append(partial(event, *values))

    def next_place(self, now: float) -> int:
        """Return the time in µs of an acquire that is first sent. No two are equal."""
        place = int(now * 1e6)
        self._last_place = place = place if place > self._last_place else self._last_place + 1
        return place

    def note_time(self, now: float) -> int:
        """Return the time in µs for a note. No place is later."""
        return max(int(now * 1e6), self._last_place)

    def connection_usable(self, connection: Connection, now: float) -> None:
        """Continue the calls that wait for a connection, in the order in which they began."""
        if self.listener is not None:
            self.tell(self.listener.connected, str(connection.address))
        self.router.connection_usable()
        for call in sorted(self.waiting, key=attrgetter("began_at")):
            self.waiting.pop(call, None)
            call.dispatch(now)

    def connection_ended(self, connection: Connection) -> None:
        """Record a lost connection or a failed attempt to connect."""
        if self.listener is not None:
            self.tell(self.listener.disconnected, str(connection.address), connection.failure)
        _LOGGER.debug("connection ended: %s: %s", connection.address, connection.failure)
        self.router.connection_ended(connection)

    def leave_over(
        self, call: ReleaseCall, now: float, *, withdraws: bool
    ) -> BackgroundRetry | None:
        """Go on with an unconfirmed release or withdrawal, if there is room."""
        if self.closed or len(self._leftovers) >= BACKGROUND_RETRY_COUNT_MAX:
            return None
        leftover = BackgroundRetry(self, call, withdraws)
        self._leftovers.add(leftover)
        leftover.resume(now)
        return leftover

    def finish_leftover(self, leftover: BackgroundRetry) -> None:
        """Remove a leftover that has ended."""
        self._leftovers.discard(leftover)
        self.waiting.pop(leftover, None)
        self.timers.cancel(leftover)

    def release_unwanted(
        self, keys: tuple[bytes, ...], token: int, granted_at: float, now: float
    ) -> None:
        """Release a late grant in the background. In a closed broker, it ends with its lease."""
        self.release(ReleaseCall(self, keys, token, granted_at), now)

    def withdraw(self, call: AcquireCall) -> None:
        """Withdraw a sent acquire over its own connection.

        If that has ended, the acquire is already being withdrawn over others.
        """
        connection, session = call.connection, call.session
        if connection is None or session is None or connection.session is not session:
            return
        withdrawal = Withdrawal(self, call.request_id)
        self._withdrawals.add(withdrawal)
        connection.submit(withdrawal)
        if not session.confirms_withdrawals:
            self.kept.add(call)

    def withdraw_lost(
        self, call: AcquireCall, session: Session[Request], deadline: float, now: float
    ) -> None:
        """Withdraw a sent acquire over other connections, because its own has ended."""
        if not self.closed:
            withdrawal = LostWithdrawal(self, call, session)
            self._withdrawals.add(withdrawal)
            withdrawal.begin(deadline, now)

    def finish_acquire(self, call: AcquireCall) -> None:
        """Remove an acquire that has ended."""
        self._acquires.discard(call)
        if self.waiting:
            self.waiting.pop(call, None)
        self.timers.cancel(call)

    def finish_release(self, call: ReleaseCall, now: float) -> None:
        """Remove a release that has ended."""
        self._releases.discard(call)
        if self.waiting:
            self.waiting.pop(call, None)
        self.timers.cancel(call)
        if self.closing:
            self._end_if_drained(now)

    def finish_withdrawal(self, withdrawal: Withdrawal | LostWithdrawal, now: float) -> None:
        """Remove a withdrawal that has ended."""
        self._withdrawals.discard(withdrawal)
        self._end_if_drained(now)

    def _end_if_drained(self, now: float) -> None:
        """End a closing broker after its last release and withdrawal."""
        if self.closing and not (self.closed or self._releases or self._withdrawals):
            self.terminate(now)

    def finish_ready(self, call: ReadyCall) -> None:
        """Remove a ready call that has ended."""
        self.waiting.pop(call, None)
        self.timers.cancel(call)
