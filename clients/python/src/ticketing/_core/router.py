"""Chooses the connection for a request, and says why there is none. BEHAVIOUR.md, "Connections"."""

from __future__ import annotations

from collections.abc import Sequence

from .. import _wire as wire
from .._errors import NoLeaderError, NotConnectedError, TicketingError, unauthorized
from .connection import Connection, Phase
from .request import Request
from .session import Session

_NO_ANSWER = "no answer yet; check the address, and that both sides use TLS or neither"


class Router:
    """Knows the leader, and which connection has which slot.

    Requests stay on one connection as long as it serves them, so that they keep their order.
    """

    __slots__ = (
        "_connections",
        "_current",
        "_last_failure",
        "_leader",
        "_token",
        "_turn",
        "refused",
    )

    def __init__(self, connections: Sequence[Connection], token: bytes) -> None:
        self._token = token
        self._connections = connections
        self._leader: int | None = None
        #: The position of the connection that took the last request, or of the next one in turn.
        self._turn = 0
        #: The result of choose(), until something changes.
        self._current: Connection | None = None
        self._last_failure = ""
        #: Whether the last completed handshake was refused.
        self.refused = False

    # Choices.

    def choose(self) -> Connection | None:
        """Return the leader's connection if it is usable, otherwise the one whose turn it is."""
        if self._current is None:
            self._current = self.choose_besides(())
        return self._current

    def choose_besides(self, silent: Sequence[Session[Request]]) -> Connection | None:
        """Choose like choose(), but prefer connections without an unanswered attempt.

        Otherwise it prefers the connection whose attempt is the oldest. silent has the sessions in
        the order of the attempts.
        """
        in_turn = (*self._connections[self._turn :], *self._connections[: self._turn])
        chosen = min(
            (connection for connection in in_turn if connection.phase is Phase.USABLE),
            key=lambda connection: (
                silent.index(connection.session) if connection.session in silent else -1,
                connection.slot != self._leader,
            ),
            default=None,
        )
        self._current = None
        if chosen is not None:
            self._turn = self._connections.index(chosen)
        return chosen

    def any_usable(self) -> bool:
        """Whether a connection is usable."""
        return any(connection.phase is Phase.USABLE for connection in self._connections)

    # What the connections learn.

    def claim(self, connection: Connection, slot: int) -> None:
        """Give a connection the slot of its hello. Raises ProtocolError if the slot is in use."""
        connection.slot = None
        if (other := self._with_slot(slot)) is not None:
            if other.phase is Phase.USABLE:
                raise wire.ProtocolError(
                    f"handshake: {connection.address} and {other.address} both have slot {slot}; "
                    "give the address of each node once"
                )
            other.slot = None
        connection.slot = slot

    def set_leader(self, slot: int, now: float) -> None:
        """Store the leader's slot from a reply, and hurry the connections that may lead to it."""
        self._leader = None if slot == wire.NO_SLOT else slot
        self._current = None
        if self._leader is not None and not self._reaches(slot):
            for connection in self._connections:
                if connection.slot == slot or not connection.had_hello:
                    connection.wake(now)

    def pass_over(self, connection: Connection) -> None:
        """Send no more requests over a connection that does not serve them."""
        if connection.slot == self._leader:
            self._leader = None
        if connection is self._connections[self._turn]:
            self._turn = (self._turn + 1) % len(self._connections)
        self._current = None

    def connection_usable(self) -> None:
        """Record a completed handshake."""
        self.refused = False
        self._current = None  # It can be the leader's.

    def connection_ended(self, connection: Connection) -> None:
        """Record a lost connection or a failed attempt to connect."""
        self._last_failure = f"{connection.address}: {connection.failure}"
        self.pass_over(connection)

    # Errors.

    def unreachable(self) -> TicketingError:
        """Return the error of a call that found no usable connection."""
        if self.refused:
            return unauthorized(self._token)
        delays = (
            f"{connection.address}: {connection.delay}"
            for connection in self._connections
            if connection.delay
        )
        reasons = dict.fromkeys(filter(None, (self._last_failure, *delays)))
        return NotConnectedError(f"no server could be reached: {'; '.join(reasons) or _NO_ANSWER}")

    def leaderless(self, slot: int) -> TicketingError:
        """Return the error of a call whose last answer named this leader, or NO_SLOT."""
        if not self.any_usable():
            return self.unreachable()  # The last answer is out of date, and would hide the cause.
        missing = [
            connection for connection in self._connections if connection.phase is not Phase.USABLE
        ]
        if slot == wire.NO_SLOT or self._reaches(slot) or not missing:
            return NoLeaderError()
        if (known := self._with_slot(slot)) is not None:
            missing = [known]
        addresses = " or ".join(str(connection.address) for connection in missing)
        reasons = dict.fromkeys(
            text for connection in missing for text in (connection.failure, connection.delay)
        )
        reason = "; ".join(filter(None, reasons)) or _NO_ANSWER
        return NotConnectedError(
            f"the leader (slot {slot}) at {addresses} cannot be reached: {reason}"
        )

    def _with_slot(self, slot: int) -> Connection | None:
        return next(
            (connection for connection in self._connections if connection.slot == slot), None
        )

    def _reaches(self, slot: int) -> bool:
        connection = self._with_slot(slot)
        return connection is not None and connection.phase is Phase.USABLE
