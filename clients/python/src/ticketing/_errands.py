"""Calls whose callers may write the request and read the reply themselves, without I/O.

A signal handler can raise an exception between any two steps of a caller, so a caller never runs
the engine. It handles one case only: the reply that ends its call well. For all others, the engine
takes over, and learns from the errand what has happened so far.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, TypeVar

from . import _wire as wire
from ._acquiring import AcquireCall
from ._errors import IndeterminateError, TicketingError
from ._grant import Grant, Moment
from ._releasing import ReleaseCall
from ._requests import Promise

if TYPE_CHECKING:
    from ._engine import Engine
    from ._ticket import BaseTicket

T = TypeVar("T")


class Errand(Generic[T]):
    """One call on a lent connection, with an outcome of type T."""

    __slots__ = (
        "_engine",
        "_has_started",
        "_verdicts",
        "frame",
        "is_receiving",
        "moment",
        "received",
        "request_id",
        "sent",
    )

    def __init__(self, engine: Engine, now: float) -> None:
        self._engine: Final = engine
        self.moment: Final[Moment] = (now, engine.clocks.wall() - now)
        self.frame = b""
        #: Not 0 once the request may have been sent.
        self.request_id = 0
        #: The result of send(), and that of recv(), once there is one.
        self.sent: Final[list[int]] = []
        self.received: Final[list[bytes]] = []
        self.is_receiving = False
        self._verdicts: Final[list[T | None]] = []
        self._has_started = False

    def decide(self, outcome: T | None) -> T | None:
        """Propose the caller's outcome, or None for the engine. Returns the first proposal."""
        self._verdicts.append(outcome)
        return self._verdicts[0]

    def start(self, now: float) -> None:
        """Give the call to the engine, unless that has it or the caller has ended it."""
        if self.decide(None) is None and not self._has_started:
            self._has_started = True
            self._begin(now)

    def encode(self, request_id: int) -> bytes:
        """Return the request as the engine would encode it, or nothing if only the engine can."""
        raise NotImplementedError

    def judge(self, op: int, value: int, now: float) -> T | None:
        """Return the outcome of a reply, or None if the engine has to handle it."""
        raise NotImplementedError

    def record(self, outcome: T) -> None:
        """Keep the caller's outcome for later calls. Two threads may both do so."""

    def _begin(self, now: float) -> None:
        raise NotImplementedError


class AcquireErrand(Errand[Grant]):
    """An acquire without a long hold."""

    __slots__ = ("_call",)

    def __init__(self, engine: Engine, call: AcquireCall, now: float) -> None:
        super().__init__(engine, now)
        self._call: Final = call

    def encode(self, request_id: int) -> bytes:
        """Return the first attempt, unless the call was cancelled before."""
        if self._has_started:
            return b""
        call = self._call
        return wire.acquire_frame(request_id, call.terms.wait, call.terms.lease, call.keys)

    def judge(self, op: int, value: int, now: float) -> Grant | None:
        """Return a grant that leaves enough time."""
        if op != self.frame[0]:
            return None
        terms = self._call.terms
        grant = Grant(value, self.moment, terms.lease, now, self._engine.clocks)
        left = grant.valid_before() - now
        return grant if left > 0 and left >= terms.budget else None

    def overdue(self) -> TicketingError:
        """Return the error for a caller that the engine has not answered in time."""
        return IndeterminateError() if self.request_id else self._call.overdue()

    def cancel(self, now: float) -> None:
        """Cancel the call if it has not ended."""
        self.start(now)
        if self._has_started:
            self._call.cancel(now)

    def discard(self, now: float) -> None:
        """Cancel the call, and release the lock even if it was granted."""
        grant = self.decide(None)
        if grant is not None:
            self._engine.release_unwanted(self._call.keys, grant.token, grant.received_at, now)
        elif self._has_started:
            self._call.discard(now)

    def _begin(self, now: float) -> None:
        self._engine.acquire(self._call, now)


class ReleaseErrand(Errand[bool]):
    """The release of a ticket."""

    __slots__ = ("_promise", "_ticket")

    def __init__(
        self,
        engine: Engine,
        ticket: BaseTicket,
        promise: Promise[bool | TicketingError],
        now: float,
    ) -> None:
        super().__init__(engine, now)
        self._ticket: Final = ticket
        self._promise: Final = promise

    def encode(self, request_id: int) -> bytes:
        """Return the first attempt, unless the engine has a release or a deadline of the ticket."""
        ticket = self._ticket
        if ticket._release or ticket._lease_end or type(ticket._grant) is not Grant:
            return b""
        return wire.release_frame(request_id, ticket._grant.token, ticket._keys)

    def judge(self, op: int, value: int, now: float) -> bool | None:
        """Return True if the lock was released."""
        return True if op == self.frame[0] else None

    def record(self, outcome: bool) -> None:
        """Give the ticket a release that has ended."""
        ticket, grant = self._ticket, self._ticket._grant
        call = ReleaseCall(self._engine, ticket._keys, grant.token, grant.received_at)
        call.end(outcome, self.moment[0])
        ticket._release = call

    def _begin(self, now: float) -> None:
        self._ticket._begin_release(self._promise, now)
