"""Chooses a request's connection, or explains why none is usable. BEHAVIOUR.md, "Connections"."""

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Final, Protocol

from .. import _wire as wire
from .._config.settings import Address, Settings
from .._errors import NoLeaderError, NotConnectedError, TicketingError, unauthorized
from .._limits import CONNECTIONS_SINGLE
from . import reasons
from .connection import Connection, Phase
from .events import Events
from .outbox import Outbox
from .request import Request, is_not_serving
from .session import Session
from .timers import Timers


class WaitingCall(Protocol):
    """A call that waits for a usable connection."""

    began_at: float

    def dispatch(self, now: float) -> None:
        """Ask the router for a connection again."""


class Router:
    """Chooses a connection, tracks the leader, and queues calls while no connection is usable.

    Requests stay on one connection as long as it serves them, so that they keep their order.
    """

    __slots__ = (
        "_current",
        "_events",
        "_last_enqueue_time",
        "_last_failure",
        "_leader",
        "_refused",
        "_settings",
        "_turn",
        "_waiting",
        "connections",
        "named_leader",
    )

    def __init__(
        self,
        settings: Settings,
        timers: Timers,
        outbox: Outbox[Connection],
        events: Events,
        jitter: Callable[[], float],
    ) -> None:
        """Create the connections, which are idle until start()."""
        is_cluster = settings.voters > 0
        addresses = settings.addresses * (1 if is_cluster else CONNECTIONS_SINGLE)
        self.connections: Final = tuple(
            Connection(
                self, timers, outbox, settings, jitter, address, slot if is_cluster else None
            )
            for slot, address in enumerate(addresses)
        )

        self._settings = settings
        self._events = events
        self._waiting: dict[WaitingCall, None] = {}
        #: The latest time at which an acquire was first sent, in µs.
        self._last_enqueue_time = 0

        self._leader: int | None = None
        #: The leader's slot according to the last MOVED or LEADER reply. Unlike _leader, it is kept
        #: when that node can't be reached.
        self.named_leader: int = wire.NO_SLOT
        #: The index of the connection to try first when no known leader is connected.
        self._turn = 0
        #: The cached result of choose(), or None if it must be recomputed.
        self._current: Connection | None = None

        #: The most recent failure by its address. Empty until there is one.
        self._last_failure: dict[Address, str] = {}
        #: Whether the last completed handshake was refused, and there is no newer token to try.
        self._refused = False

    def start(self, now: float) -> None:
        """Start to connect."""
        for connection in self.connections:
            connection.connect(now)

    def close(self, now: float) -> None:
        """Close all connections for good."""
        for connection in self.connections:
            connection.close(now)

    def abort(self) -> None:
        """Close all connections after an unexpected error, without telling their requests."""
        for connection in self.connections:
            connection.abort()

    # The order of calls.

    def wait(self, call: WaitingCall) -> None:
        """Dispatch a call again as soon as a connection is usable."""
        self._waiting[call] = None

    def stop_waiting(self, call: WaitingCall) -> None:
        """Remove a call from the queue of calls that are waiting for a connection."""
        if self._waiting:
            self._waiting.pop(call, None)

    def waiting_calls(self) -> list[WaitingCall]:
        """Return the calls that are waiting for a connection, oldest first."""
        return sorted(self._waiting, key=attrgetter("began_at"))

    def next_enqueue_time(self, now: float) -> int:
        """Return a strictly increasing timestamp, in µs, for an acquire's first request."""
        time = int(now * 1e6)
        last = self._last_enqueue_time
        time = time if time > last else last + 1
        self._last_enqueue_time = time
        return time

    def hint_time(self, now: float) -> int:
        """Return the current time in µs for a position hint, never before the last enqueue time."""
        return max(int(now * 1e6), self._last_enqueue_time)

    # Choosing a connection.

    def choose(self) -> Connection | None:
        """Return the leader's connection if it is usable, otherwise the one whose turn it is."""
        if self._current is None:
            self._current = self.choose_besides(())
        return self._current

    def choose_besides(self, silent: Sequence[Session[Request]]) -> Connection | None:
        """Choose like choose(), but prefer connections without an unanswered attempt.

        `silent` lists the sessions with an unanswered attempt, oldest first. If it includes every
        usable connection, the one with the oldest attempt is chosen.
        """
        in_turn = (*self.connections[self._turn :], *self.connections[: self._turn])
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
            self._turn = self.connections.index(chosen)
        return chosen

    def any_usable(self) -> bool:
        """Whether a connection is usable."""
        return any(connection.phase is Phase.USABLE for connection in self.connections)

    def is_locked_out(self) -> bool:
        """Whether the token was refused, and no connection is usable."""
        return self._refused and not self.any_usable()

    # Events from the connections.

    def claim(self, connection: Connection, slot: int) -> None:
        """Assign a connection the cluster slot that its server announced in the hello.

        Raises ProtocolError if another usable connection has that slot.
        """
        connection.slot = None
        if (other := self._with_slot(slot)) is not None:
            if other.phase is Phase.USABLE:
                raise wire.ProtocolError(
                    f"handshake: {connection.address} and {other.address} both have slot {slot}; "
                    "list the address of each node once"
                )
            other.slot = None
        connection.slot = slot

    def learn(self, connection: Connection, op: int, value: int, now: float) -> None:
        """Learn from a reply which node is the leader."""
        if op == wire.MOVED or is_not_serving(op, value):
            self._pass_over(connection)
        if op in (wire.LEADER, wire.MOVED):
            self._set_leader(value, now)
        if op == wire.LEADER and value == connection.slot:
            for other in self.connections:
                if other is not connection:
                    other.check_liveness(now)

    def _set_leader(self, slot: int, now: float) -> None:
        """Record the leader's slot, and reconnect early to any address that may be the leader's."""
        self.named_leader = slot
        self._leader = None if slot == wire.NO_SLOT else slot
        self._current = None
        if self._leader is not None and not self._reaches(slot):
            for connection in self.connections:
                if connection.slot == slot or not connection.had_hello:
                    connection.wake(now)

    def pass_over_session(self, session: Session[Request]) -> None:
        """Send the next request elsewhere, because the node of this session has refused one."""
        for connection in self.connections:
            if connection.session is session:
                self._pass_over(connection)

    def _pass_over(self, connection: Connection) -> None:
        """Stop preferring a connection that has failed or refused a request."""
        if connection.slot == self._leader:
            self._leader = None
        if connection is self.connections[self._turn]:
            self._turn = (self._turn + 1) % len(self.connections)
        self._current = None

    def token_refused(self, token: bytes) -> str:
        """Record a handshake in which `token` was refused, and return the reason to report."""
        self._refused = not self._settings.token.replace(token)
        if not self._refused:
            return "the server refused the token; trying the new one from its file"
        return str(self._unauthorized("the server"))

    def connection_usable(self, connection: Connection, now: float) -> None:
        """Record a completed handshake, and continue the calls that wait for it."""
        self._events.connected(connection.address)
        self._refused = False
        self._current = None  # Choose again, because the new connection may be the leader's.
        for call in self.waiting_calls():
            self.stop_waiting(call)
            call.dispatch(now)

    def connection_ended(self, connection: Connection) -> None:
        """Record a lost session or a failed attempt to connect."""
        self._events.disconnected(connection.address, connection.failure)
        self._last_failure = {connection.address: connection.failure}
        self._pass_over(connection)

    def close_silent(self, since: float, now: float) -> None:
        """Close the connections that have received nothing after the time `since`."""
        for connection in self.connections:
            if connection.session is not None and connection.is_silent(since):
                connection.close_as_silent(now)

    # Errors.

    def unreachable(self) -> TicketingError:
        """Return the error of a call that found no usable connection."""
        if self._refused:
            return self._unauthorized(str(self.connections[0].address))

        delays = {each.address: each.delay for each in self.connections if each.delay}
        addresses: dict[str, list[str]] = {}  # By reason, so that a shared reason appears once.
        for address in self._last_failure | delays:
            reason = reasons.combined(self._last_failure.get(address, ""), delays.get(address, ""))
            addresses.setdefault(reason, []).append(str(address))

        parts = (f"{', '.join(named)}: {reason}" for reason, named in addresses.items())
        return NotConnectedError(f"no server could be reached: {'; '.join(parts)}")

    def leaderless(self, slot: int) -> TicketingError:
        """Return the error for a call that reached no leader.

        `slot` is the leader that the last reply named, or NO_SLOT if it named none.
        """
        if not self.any_usable():
            return self.unreachable()  # The last answer is out of date, and would hide the cause.

        missing = [
            connection for connection in self.connections if connection.phase is not Phase.USABLE
        ]
        if slot == wire.NO_SLOT or self._reaches(slot) or not missing:
            return NoLeaderError()

        if (known := self._with_slot(slot)) is not None:
            missing = [known]
        addresses = " or ".join(str(connection.address) for connection in missing)
        causes = dict.fromkeys(reasons.combined(each.failure, each.delay) for each in missing)
        reason = "; ".join(filter(None, causes))
        return NotConnectedError(
            f"the leader (slot {slot}) at {addresses} cannot be reached: {reason}"
        )

    def _unauthorized(self, server: str) -> TicketingError:
        settings = self._settings
        return unauthorized(settings.token.value, is_cluster=settings.voters > 0, server=server)

    def _with_slot(self, slot: int) -> Connection | None:
        return next(
            (connection for connection in self.connections if connection.slot == slot), None
        )

    def _reaches(self, slot: int) -> bool:
        connection = self._with_slot(slot)
        return connection is not None and connection.phase is Phase.USABLE
