"""Notices when the machine is too slow for renewals to be reliable."""

import contextlib
import threading
import time

from ticketing import Broker, TicketingError

PROBE_PAUSE_SECONDS = 0.1
#: Far below the 1.3 s by which a renewal of the shortest lease may be late.
STALL_SECONDS_MIN = 0.35


class Stalls:
    """Times round trips to the server, which shows its stalls and those of the proxies' process."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._probed_at = time.monotonic()
        self._stalled_at = 0.0
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._probe)
        self._thread.start()

    def any_since(self, moment: float) -> bool:
        """Whether the machine has stalled since then, or is stalling now."""
        return time.monotonic() - self._probed_at > STALL_SECONDS_MIN or self._stalled_at > moment

    def close(self) -> None:
        """Stop watching."""
        self._closed.set()
        self._thread.join()

    def _probe(self) -> None:
        while not self._closed.wait(PROBE_PAUSE_SECONDS):
            with contextlib.suppress(TicketingError):
                self._broker.acquire("probe", wait=0, lease=1).abandon()

            now = time.monotonic()
            if now - self._probed_at > STALL_SECONDS_MIN:
                self._stalled_at = now
            self._probed_at = now
