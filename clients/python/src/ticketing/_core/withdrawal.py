"""Withdrawals, which end acquires that were sent but not answered. BEHAVIOUR.md, "Withdrawal"."""

from collections.abc import Callable
from typing import Protocol

from .connection import Connection
from .lease import Moment
from .request import Request
from .retry import Answer, BackgroundRetries, RetryLoop
from .router import Router
from .session import Session
from .timers import Timers


class SentAcquire(Protocol):
    """An acquire that a server may have received."""

    connection: Connection | None
    session: Session[Request] | None
    request_id: int

    def withdrawn(self, confirmed: bool, now: float) -> None:
        """Handle the end of the withdrawal after a lost connection."""


class _Withdrawal:
    """Withdraws an acquire over the connection that sent it. This request isn't retried."""

    __slots__ = ("_ended", "_request_id", "connection", "session")

    def __init__(self, request_id: int, ended: Callable[[_Withdrawal, float], None]) -> None:
        self._request_id = request_id
        self._ended = ended
        self.connection: Connection | None = None
        self.session: Session[Request] | None = None

    def send(self, session: Session[Request], now: float) -> bytes:
        """Encode the request."""
        self.session = session
        return session.withdraw(self, self._request_id)

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """End the withdrawal after any answer."""
        session.withdrawal_answered(op)
        self._ended(self, now)

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """End the withdrawal. The acquire is lost too, and is withdrawn over other connections."""
        self._ended(self, now)


class Withdrawals:
    """The pending withdrawals of a broker."""

    __slots__ = ("_background", "_closed", "_ended", "_pending", "_router", "_timers")

    def __init__(
        self,
        router: Router,
        timers: Timers,
        background: BackgroundRetries,
        ended: Callable[[float], None],
    ) -> None:
        """Create an empty set. `ended` is called with the time whenever a withdrawal ends."""
        self._router = router
        self._timers = timers
        self._background = background
        self._ended = ended
        self._pending: set[_Withdrawal | RetryLoop] = set()
        self._closed = False

    @property
    def are_pending(self) -> bool:
        """Whether a closing broker has a withdrawal to wait for."""
        return bool(self._pending)

    def withdraw(self, acquire: SentAcquire) -> None:
        """Withdraw an acquire over the connection that sent it.

        If its session has ended, the acquire is already being withdrawn over other connections.
        """
        connection = acquire.connection
        session = acquire.session
        if connection is None or session is None or connection.session is not session:
            return

        withdrawal = _Withdrawal(acquire.request_id, self._remove)
        self._pending.add(withdrawal)
        connection.submit(withdrawal)

    def withdraw_lost(
        self, acquire: SentAcquire, lost: Session[Request], deadline: float, now: float
    ) -> RetryLoop | None:
        """Withdraw an acquire over other connections, because its session has ended."""
        if self._closed:
            return None

        keys = (lost.withdrawal_key,)
        loop = RetryLoop(self._router, self._timers, keys, acquire.request_id, withdraws=True)

        def ended(answer: Answer, now: float) -> None:
            if answer is None:
                self._background.adopt(loop, now)
            acquire.withdrawn(answer is True, now)
            self._remove(loop, now)

        self._pending.add(loop)
        loop.begin(ended, deadline, now)
        return loop

    def close(self) -> None:
        """Stop all withdrawals for good. Their acquires have ended, so no caller is told."""
        self._closed = True
        while self._pending:
            if isinstance(withdrawal := self._pending.pop(), RetryLoop):
                withdrawal.stop()

    def _remove(self, withdrawal: _Withdrawal | RetryLoop, now: float) -> None:
        self._pending.discard(withdrawal)
        self._ended(now)
