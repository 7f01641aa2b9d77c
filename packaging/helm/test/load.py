"""Clients that use their locks while the servers are changed."""

import contextlib
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from ticketing import Broker, TicketingError

from commands import PATIENCE_SECONDS, eventually

CALLER_COUNT = 3
WORK_SECONDS = 0.05
#: Longer than any pause, even on a busy machine.
LEASE_SECONDS = 120
HOLD_MAX_SECONDS = 3600


class Load(contextlib.ExitStack):
    """One long hold, and callers that compete for another key. Those with an old URL go on."""

    def __init__(self):
        super().__init__()
        self.hold = None
        self._is_over = threading.Event()
        self._inside = threading.Lock()
        self._grant_times = []
        self._callers = []

    def begin(self, url):
        broker = self.add_callers(url)
        terms = {"wait": PATIENCE_SECONDS, "lease": LEASE_SECONDS, "hold_max": HOLD_MAX_SECONDS}
        self.hold = broker.acquire("report", **terms)

    def add_callers(self, url):
        """Return their broker, once a further lock was granted."""
        broker = self.enter_context(Broker.from_url(url))
        pool = self.enter_context(ThreadPoolExecutor(CALLER_COUNT))
        self.callback(self._is_over.set)
        self._callers += [pool.submit(self._call, broker) for _ in range(CALLER_COUNT)]
        self.expect_grant()
        return broker

    def expect_grant(self):
        count = len(self._grant_times)
        eventually(lambda: len(self._grant_times) > count)

    def finish(self):
        """Check that locks are still granted, and that no caller has seen a fault."""
        self.expect_grant()
        self._is_over.set()
        for caller in self._callers:
            caller.result()
        pause = max(later - earlier for earlier, later in itertools.pairwise(self._grant_times))
        print(f"{len(self._grant_times)} grants; the longest pause took {pause:.2f} s")

    def _call(self, broker):
        while not self._is_over.wait(WORK_SECONDS):
            try:
                ticket = broker.acquire("order", wait=1, lease=LEASE_SECONDS)
            except TicketingError:
                continue
            assert self._inside.acquire(blocking=False), "the key has two holders"
            self._grant_times.append(time.monotonic())
            time.sleep(WORK_SECONDS)
            self._inside.release()
            _release(ticket)


def _release(ticket):
    try:
        assert ticket.release(), "a holder has lost its lock"
    except TicketingError:
        # The attempt that failed may have been carried out, so any answer will do.
        eventually(lambda: ticket.release() is not None, despite=TicketingError)
