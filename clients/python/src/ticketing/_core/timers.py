"""An engine's clocks and timers."""

from collections.abc import Callable
from math import inf
from typing import Final, NamedTuple, Protocol

from .. import _clocks
from .._limits import Timing


class Clocks(NamedTuple):
    """The two clocks whose difference reveals that the machine was suspended.

    The monotonic clock can stand still during a suspension, while the wall clock keeps running.
    """

    monotonic: Callable[[], float] = _clocks.monotonic
    wall: Callable[[], float] = _clocks.wall


class TimerOwner(Protocol):
    """An object with at most one deadline."""

    def expired(self, now: float) -> None:
        """Called when the deadline has passed."""


class Timers:
    """An engine's deadlines, with at most one for each TimerOwner.

    Nearly all deadlines are cancelled long before they pass, so they aren't kept sorted. Instead,
    expire() scans them all when the earliest may have passed.
    """

    __slots__ = ("_deadlines", "clocks", "earliest", "timing")

    def __init__(self, timing: Timing, clocks: Clocks) -> None:
        self.timing: Final = timing
        self.clocks: Final = clocks
        self._deadlines: dict[TimerOwner, float] = {}
        #: A lower bound for all deadlines. It may come from a deadline that was cancelled.
        self.earliest = inf

    def set(self, owner: TimerOwner, at: float) -> None:
        """Replace the owner's deadline."""
        self._deadlines[owner] = at
        if at < self.earliest:  # noqa: PLR1730 - min() takes longer, and this runs for each call.
            self.earliest = at

    def bring_forward(self, owner: TimerOwner, at: float) -> None:
        """Move the owner's deadline to `at`, if that is earlier."""
        if at < self._deadlines[owner]:
            self.set(owner, at)

    def cancel(self, owner: TimerOwner) -> None:
        """Remove the owner's deadline, if it has one."""
        self._deadlines.pop(owner, None)

    def clear(self) -> None:
        """Remove all deadlines."""
        self._deadlines.clear()
        self.earliest = inf

    def owners(self) -> list[TimerOwner]:
        """Return all owners that have a deadline."""
        return list(self._deadlines)

    def expire(self, now: float) -> None:
        """Call every owner whose deadline has passed, in the order of the deadlines."""
        if now < self.earliest:
            return

        deadlines = self._deadlines
        passed = [(at, owner) for owner, at in deadlines.items() if at <= now]
        for at, owner in sorted(passed, key=lambda entry: entry[0]):
            if deadlines.get(owner) == at:  # An earlier callback may have changed this deadline.
                del deadlines[owner]
                owner.expired(now)

        self.earliest = min(deadlines.values(), default=inf)
