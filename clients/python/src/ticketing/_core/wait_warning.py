"""Warns of an outage during a long wait. BEHAVIOUR.md, "A long wait that no server takes"."""

import logging
from math import inf

from .._errors import BusyError, NoLeaderError, quoted
from .._limits import Timing
from .._log import Log
from .router import Router


class WaitWarning:
    """Logs a warning if a long wait is in no server's queue. It is rate-limited per broker."""

    __slots__ = ("_log", "_quiet_until", "_router", "_timing")

    def __init__(self, router: Router, timing: Timing, log: Log) -> None:
        self._router = router
        self._timing = timing
        self._log = log
        self._quiet_until = -inf

    def check(self, key: bytes, outage_since: float, now: float, *, was_busy: bool) -> None:
        """Warn if a call has been in no server's queue for too long."""
        seconds = now - outage_since
        if seconds < self._timing.warning_delay or now < self._quiet_until:
            return
        self._quiet_until = now + self._timing.warning_pause

        cause = self._router.leaderless(self._router.named_leader)
        if was_busy and isinstance(cause, NoLeaderError):
            cause = BusyError()
        self._log.log(
            logging.WARNING,
            "still waiting for %s, but no server has taken the request for %d s: %s",
            quoted(key),
            seconds,
            cause,
        )
