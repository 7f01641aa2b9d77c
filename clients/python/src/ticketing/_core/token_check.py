"""Keeps a long wait from trying a refused token for days. BEHAVIOUR.md, "Long waits"."""

import math
from collections.abc import Callable
from typing import Final

from .router import Router
from .timers import Timers

#: Token checks are aligned to this many ticks per second, so that many calls share a wake-up. Each
#: wake-up has to scan all deadlines.
_STEPS_PER_SECOND: Final = 8


class TokenCheck:
    """Checks at intervals whether the servers refuse the token, while a call needs a connection."""

    __slots__ = ("_passed", "_refused", "_router", "_timers")

    def __init__(
        self,
        router: Router,
        timers: Timers,
        refused: Callable[[float], None],
        passed: Callable[[float], None],
    ) -> None:
        """Create a check that calls `refused` if the token was refused, and `passed` if not."""
        self._router = router
        self._timers = timers
        self._refused = refused
        self._passed = passed

    def plan(self, now: float) -> None:
        """Plan the next check."""
        at = now + self._timers.timing.token_check
        self._timers.set(self, math.ceil(at * _STEPS_PER_SECOND) / _STEPS_PER_SECOND)

    def expired(self, now: float) -> None:
        """End the call if the client token was refused, or else check again later."""
        if self._router.is_locked_out():
            self._refused(now)
        else:
            self._passed(now)
            self.plan(now)
