"""Withdrawals, which end acquires that were sent but not answered. BEHAVIOUR.md, "Withdrawal"."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .._errors import TicketingError
from .acquire import AcquireCall
from .release import ReleaseCall
from .request import Request

if TYPE_CHECKING:
    from .._listener import Listener
    from .connection import Connection
    from .engine import Engine
    from .lease import Moment
    from .session import Session


class Withdrawal:
    """Withdraws an acquire over its own connection. It is sent once."""

    __slots__ = ("_engine", "_request_id", "connection", "session")

    def __init__(self, engine: Engine, request_id: int) -> None:
        self._engine = engine
        self._request_id = request_id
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
        self.close(now)

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """End the withdrawal. The acquire is lost too, and is withdrawn over other connections."""
        self.close(now)

    def close(self, now: float) -> None:
        """End the withdrawal."""
        self._engine.finish_withdrawal(self, now)


class LostWithdrawal(ReleaseCall):
    """Withdraws an acquire whose connection has ended. It is sent like a release."""

    __slots__ = ("_acquire",)

    def __init__(self, engine: Engine, acquire: AcquireCall, lost: Session[Request]) -> None:
        super().__init__(engine, (lost.withdrawal_key,), acquire.request_id, 0.0)
        self._acquire = acquire

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """End the withdrawal after a definite answer. Otherwise retry it."""
        session.withdrawal_answered(op)
        super().answered(session, op, value, since, now)

    def _leave_over(self, now: float) -> None:
        self._leftover = self._engine.leave_over(self, now, withdraws=True)

    def _finish(self, outcome: bool | TicketingError, now: float) -> None:
        super()._finish(outcome, now)
        self._acquire.withdrawn(outcome is True, now)
        self._engine.finish_withdrawal(self, now)

    def _tell(self, listener: Listener, outcome: bool | TicketingError, now: float) -> None:
        """Tell nothing, because a withdrawal is not a release."""
