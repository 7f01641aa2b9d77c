"""What the calls of a broker have in common, without I/O.

A request waits in the queue of a connection, then it is sent in the connection's session, then it
is answered. It counts as sent before its first byte is passed to the socket.
"""

from typing import TYPE_CHECKING, Protocol

from .. import _wire as wire
from .._limits import Timing

if TYPE_CHECKING:
    from .connection import Connection
    from .lease import Moment
    from .session import Session


class Promise[T](Protocol):
    """An object that receives the outcome of a call. An asyncio.Future is one example."""

    def done(self) -> bool:
        """Whether the caller has stopped waiting for the outcome."""

    def set_result(self, result: T, /) -> None:
        """Pass the outcome to the caller."""


class Request(Protocol):
    """Something that a connection can queue and send, such as an acquire, release or probe."""

    #: The connection that has queued or sent this request.
    connection: Connection | None
    #: The session that sent this request, until the reply arrives.
    session: Session[Request] | None

    def send(self, session: Session[Request], now: float) -> bytes:
        """Return the frame to send, or nothing if the call has no time left."""

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """Handle the reply. `since` is a lower bound for when the server decided it."""

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """Handle the loss of the connection. `session` is None if the request wasn't sent."""


class Pauses:
    """The pauses between attempts of one call. They double up to a maximum."""

    __slots__ = ("_length", "_max")

    def __init__(self, timing: Timing) -> None:
        self._length = timing.retry_min
        self._max = timing.retry_max

    def next(self) -> float:
        """Return the next pause."""
        length = self._length
        self._length = min(length * 2, self._max)
        return length


def is_not_serving(op: int, value: int) -> bool:
    """Whether the node replied that it cannot serve, and knows no leader."""
    return op == wire.REFUSED and value in (wire.NO_LEADER, wire.NOT_ACTIVE)


def was_not_taken(op: int, value: int) -> bool:
    """Whether the node changed nothing, because it isn't the leader or isn't serving."""
    return op == wire.MOVED or is_not_serving(op, value)
