"""The real clocks, even while a program's test fakes time. The server's leases run in real time."""

import contextlib
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Final

#: Two readings of the same clock by different functions may be rounded differently.
_ROUNDING_SECONDS_MAX: Final = 0.001


def _unfrozen(name: str) -> Callable[[], float]:
    """Return the real time.<name> function, even if freezegun is active now or later.

    freezegun replaces module attributes that are time functions, but doesn't look inside a partial.
    """
    return partial(getattr(sys.modules.get("freezegun.api"), f"real_{name}", getattr(time, name)))


_time: Final = _unfrozen("time")

if sys.platform == "linux":  # Some versions of time-machine change time.monotonic() itself.
    monotonic: Callable[[], float] = partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:
    monotonic = _unfrozen("monotonic")


def wall() -> float:
    """Return the real wall-clock time, even while time-machine is patching time.time()."""
    hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
    if hatch is not None and hatch.is_travelling():
        with contextlib.suppress(ValueError):  # Another thread has just stopped time-machine.
            return float(hatch.time.time())
    return _time()


def faked_lead() -> float:
    """Return how far a faked time.monotonic() is ahead of the real one, or 0 if it is real."""
    before = monotonic()
    seen = time.monotonic()
    after = monotonic()
    is_real = before - _ROUNDING_SECONDS_MAX <= seen <= after + _ROUNDING_SECONDS_MAX
    return 0.0 if is_real else seen - after
