"""A granted lock and the end of its lease. BEHAVIOUR.md, "Lease"."""

from typing import ClassVar

from .._errors import LeaseEndedError, lease_ran_out
from .._limits import SUSPENSION_SECONDS_MIN
from .timers import Clocks, TimerOwner

#: A time on the monotonic clock, and how far the wall clock was ahead of it then.
type Moment = tuple[float, float]


class Grant:
    """A granted lock. The times are on the monotonic clock."""

    __slots__ = ("_clocks", "_end", "_lead", "_seconds", "_valid_before", "received_at", "token")

    #: Whether a program must release the lock, and is warned if it drops the ticket instead.
    needs_release: ClassVar[bool] = True

    def __init__(self, token: int, since: Moment, lease: int, now: float, clocks: Clocks) -> None:
        """Create a grant whose lease counts from `since`, the earliest it can have begun."""
        self.token = token
        self.received_at = now
        self._seconds = lease
        self._end = since[0] + lease
        self._valid_before = self._end
        self._lead = since[1]
        self._clocks = clocks

    def valid_before(self) -> float:
        """Return the end of the lease. It moves earlier if the machine was suspended."""
        monotonic, wall = self._clocks
        # Read the wall clock first, so that a delay between the two readings doesn't look like a
        # suspension.
        suspended = wall() - monotonic() - self._lead
        if suspended > SUSPENSION_SECONDS_MIN:
            self._valid_before = min(self._end - suspended, self._valid_before)
        return self._valid_before

    def overrun(self) -> LeaseEndedError:
        """Return the error for work that went on after valid_before()."""
        return lease_ran_out(self._seconds)

    def watch(self, watcher: TimerOwner) -> None:
        """Wake the watcher if the server ends the lock early. Only a long hold learns of that."""

    def stop(self) -> None:
        """Stop renewing the lease. This does nothing unless the grant is a long hold."""
