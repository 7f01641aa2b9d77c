"""What the calls of a broker have in common, without I/O.

A request waits in the queue of a connection, then it is sent in the connection's session, then it
is answered. It counts as sent before its first byte is passed to the socket.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeVar

from .. import _wire as wire
from .._limits import Timing

if TYPE_CHECKING:
    from .connection import Connection
    from .lease import Moment
    from .session import Session


T_contra = TypeVar("T_contra", contravariant=True)


class Promise(Protocol[T_contra]):
    """Gets the outcome of a call, such as an asyncio.Future."""

    def done(self) -> bool:
        """Whether no caller waits any more."""

    def set_result(self, result: T_contra, /) -> None:
        """Pass the outcome to the caller."""


class Request(Protocol):
    """A call, or a part of it, that has at most one place in a queue."""

    #: The connection whose queue it is in, or that sent it.
    connection: Connection | None
    #: The session in which it was sent, until it is answered.
    session: Session[Request] | None

    def send(self, session: Session[Request], now: float) -> bytes:
        """Return the frame to send, or nothing if the call has no time left."""

    def answered(
        self, session: Session[Request], op: int, value: int, since: Moment, now: float
    ) -> None:
        """Handle the reply. The server has decided it after `since`."""

    def lost(self, session: Session[Request] | None, now: float) -> None:
        """Handle the loss of the connection. Without a session, the request was not sent."""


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
    """Whether the node changed nothing because it is not the leader."""
    return op == wire.MOVED or is_not_serving(op, value)
