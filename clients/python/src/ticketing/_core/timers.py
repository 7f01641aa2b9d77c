"""The deadlines of an engine."""

from __future__ import annotations

from math import inf
from typing import Protocol


class TimerOwner(Protocol):
    """An object with at most one deadline."""

    def expired(self, now: float) -> None:
        """Handle the end of the deadline."""


class Timers:
    """The deadlines of all owners.

    Nearly all are cancelled long before they pass. So they are not sorted: all are looked at when
    the earliest may have passed.
    """

    __slots__ = ("_deadlines", "earliest")

    def __init__(self) -> None:
        self._deadlines: dict[TimerOwner, float] = {}
        #: No deadline is earlier. It can belong to a cancelled one.
        self.earliest = inf

    def set(self, owner: TimerOwner, at: float) -> None:
        """Replace the owner's deadline."""
        self._deadlines[owner] = at
        if at < self.earliest:  # noqa: PLR1730 - min() takes longer, and this runs for each call.
            self.earliest = at

    def bring_forward(self, owner: TimerOwner, at: float) -> None:
        """Make a deadline earlier, if it is later."""
        if at < self._deadlines[owner]:
            self.set(owner, at)

    def cancel(self, owner: TimerOwner) -> None:
        """Remove the owner's deadline, if it has one."""
        self._deadlines.pop(owner, None)

    def owners(self) -> list[TimerOwner]:
        """Return all that have a deadline."""
        return list(self._deadlines)

    def expire(self, now: float) -> None:
        """Call every owner whose deadline has passed, in the order of the deadlines."""
        if now < self.earliest:
            return
        deadlines = self._deadlines
        passed = [(at, owner) for owner, at in deadlines.items() if at <= now]
        for at, owner in sorted(passed, key=lambda entry: entry[0]):
            if deadlines.get(owner) == at:  # An earlier owner can have changed it.
                del deadlines[owner]
                owner.expired(now)
        self.earliest = min(deadlines.values(), default=inf)
