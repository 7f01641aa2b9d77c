"""What the locks and the jobs share. BEHAVIOUR.md, "Adapters"."""

from __future__ import annotations

import hashlib
import logging
import math
import re
from typing import Final, Generic, TypeVar

from ._api.ticket import BaseTicket
from ._clocks import monotonic
from ._core.lease import Grant
from ._core.renewal import Hold
from ._core.timers import TimerOwner
from ._errors import InvalidInputError
from ._limits import HOLD_SECONDS_MAX, KEY_SIZE_BYTES_MAX

T = TypeVar("T", bound=BaseTicket)

LOGGER: Final = logging.getLogger("ticketing")

MARKER_SUFFIX: Final = "#min"
_NAME_SIZE_BYTES_MAX: Final = KEY_SIZE_BYTES_MAX - len(MARKER_SUFFIX)
#: How much of a longer name stays readable before its hash.
_HEAD_SIZE_BYTES_MAX: Final = 59


def key_of(prefix: str, name: str) -> str:
    """Return the key that all adapters make of a name."""
    for text in (prefix, name):
        if not isinstance(text, str):
            raise InvalidInputError(f"a lock's name and prefix must be str, not {text!r}")
    whole = prefix + name
    if not whole or re.search("[\ud800-\udfff]", whole):
        raise InvalidInputError(f"lock name {whole!r}: it must be valid Unicode and not empty")
    key = re.sub("[ \n\r%#]", lambda found: f"%{ord(found[0]):02X}", whole).encode()
    if len(key) <= _NAME_SIZE_BYTES_MAX:
        return key.decode()
    head = key[:_HEAD_SIZE_BYTES_MAX].decode(errors="ignore")
    return f"{head}#{hashlib.sha256(key).hexdigest()}"


def check_seconds(name: str, seconds: object) -> float:
    """Return a time that a hold can last."""
    if not isinstance(seconds, (int, float)) or not 0 <= seconds <= HOLD_SECONDS_MAX:
        raise InvalidInputError(
            f"{name} {seconds!r}: it must be a number of seconds from 0 to {HOLD_SECONDS_MAX}"
        )
    return seconds


class Held(Generic[T]):
    """A ticket whose end is logged, unless it is released before. A TimeLimit frees its lock."""

    def __init__(self, ticket: T) -> None:
        """Keep the ticket until then, even if this object is dropped."""
        self.ticket = ticket
        self._is_logged = False
        ticket.on_lease_end(self._ended)

    def log_loss(self) -> None:
        """Log, once, that the lock has ended before its release."""
        if not self._is_logged:
            self._is_logged = True
            log_loss(self.ticket)

    def _ended(self) -> None:
        grant = self.ticket._grant
        if isinstance(grant, TimeLimit) and grant.ends_at <= monotonic():
            self.ticket._backend.post(self._free)
        self.log_loss()

    def _free(self) -> None:
        """Unlike abandon(), this leaves a ticket that reports its end to all who ask later."""
        ticket, grant = self.ticket, self.ticket._grant
        grant.stop()
        engine = ticket._backend.engine
        engine.release(ticket._keys, grant.token, grant.received_at, monotonic())


def log_loss(ticket: BaseTicket) -> None:
    """Log a lock that has ended before its release."""
    LOGGER.error(
        "the lock is lost or has reached its time limit, so another host may hold it: "
        "key %r, token %d",
        ticket.key,
        ticket.token,
    )


class TimeLimit(Grant):
    """Replaces a ticket's grant by one that ends at any time, not only after whole seconds.

    So the ticket's valid_before and on_lease_end are true of a lock that an adapter frees early.
    """

    __slots__ = ("_ended_at", "_grant", "ends_at")

    needs_release = False

    def __init__(self, ticket: BaseTicket, seconds: float) -> None:
        """Limit a ticket that nobody has used yet."""
        grant = self._grant = ticket._grant
        self.token, self.received_at = grant.token, grant.received_at
        self.ends_at = monotonic() + seconds
        self._ended_at = math.inf
        ticket._grant = self

    def valid_before(self) -> float:
        """Return the earlier end. Once any thread has seen it pass, it moves no more."""
        now = monotonic()
        end = min(self._grant.valid_before(), self.ends_at, self._ended_at)
        if end <= now:
            self._ended_at = end
        return end

    @property
    def hold(self) -> Hold | None:
        """The long hold that is limited, unless it is a plain lease."""
        return self._grant if isinstance(self._grant, Hold) else None

    def watch(self, watcher: TimerOwner) -> None:
        """Wake the watcher if the server ends the lock early."""
        self._grant.watch(watcher)

    def stop(self) -> None:
        """Stop keeping the lock."""
        self._grant.stop()
