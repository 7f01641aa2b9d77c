"""Detects forks, and keeps a fork from copying a C library's lock while it is held."""

import contextlib
import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextvars import Context
from time import sleep
from typing import Final

from .._clocks import monotonic
from .._limits import FORK_WAIT_SECONDS_MAX

#: Identifies a process by its id and its _Generation. Both are needed: a fork from C code, such as
#: uWSGI's, skips Python's hooks, and a fork into a new PID namespace may get the same id.
type Process = tuple[int, object]

#: How often a fork checks whether an exiting thread is gone.
_EXIT_POLL_SECONDS: Final = 0.0005


class _Generation:
    """Holds a unique object, which Python's fork hook replaces in each child."""

    current: object = object()

    @classmethod
    def forked(cls) -> None:
        cls.current = object()


def current_process() -> Process:
    """Return an identity for this process that differs from those of its ancestors."""
    return os.getpid(), _Generation.current


class Owner:
    """The process that created an object.

    A fork has a copy of a backend, but neither its thread nor its connections.
    """

    __slots__ = ("process",)

    def __init__(self) -> None:
        self.process: Final = current_process()

    def is_current(self) -> bool:
        """Whether the current process is the owner."""
        return self.process == current_process()


def _is_starting_subprocess() -> bool:
    """Whether this fork comes from gevent.subprocess, which runs Python's fork hooks.

    That child executes another program, so the fork needn't wait for lookups. Waiting would let
    another greenlet fork, and block the whole thread on a lock that another module's hook holds.
    """
    frames = traceback.walk_stack(sys._getframe())
    return any(frame.f_globals.get("__name__") == "gevent.subprocess" for frame, _ in frames)


class ForkGuard:
    """Delays a fork while a broker's thread is inside OpenSSL or getaddrinfo().

    OpenSSL and getaddrinfo() run outside the interpreter's lock and have locks of their own. If a
    fork copied such a lock while it is held, the child's first handshake or look-up would hang.
    Both also take locks while a thread that has used them exits.
    """

    def __init__(self) -> None:
        #: Held during short, non-blocking calls that a fork must not interrupt, such as TLS steps.
        self.step: Final = threading.RLock()
        self._forking = threading.RLock()
        self._look_up_ended = threading.Condition(self.step)
        #: When each running look-up began.
        self._look_ups: list[float] = []
        #: The native ids of threads that may still be exiting, each with a deadline for forks.
        self._exits: dict[int, float] = {}

    @contextlib.contextmanager
    def look_up(self) -> Iterator[None]:
        """Make forks wait until the with block ends or has run for FORK_WAIT_SECONDS_MAX."""
        with self.step:
            began = monotonic()
            self._look_ups.append(began)

        try:
            yield
        finally:
            with self.step:
                self._look_ups.remove(began)
                self._look_up_ended.notify_all()

    def begin_exit(self) -> None:
        """Wait until a fork that has begun is done, and make later forks wait for this thread."""
        with self._forking:
            now = monotonic()
            self._exits = {thread: end for thread, end in self._exits.items() if now < end}
            self._exits[threading.get_native_id()] = now + FORK_WAIT_SECONDS_MAX

    def before_fork(self) -> None:
        """Wait for TLS steps, lookups and exiting threads, and block new ones until after_fork().

        TLS steps can continue while the fork is waiting for a lookup.
        """
        called_at = monotonic()
        self._forking.acquire()
        self.step.acquire()

        while self._look_ups and not _is_starting_subprocess():
            left = min(self._look_ups[-1], called_at) + FORK_WAIT_SECONDS_MAX - monotonic()
            if left <= 0:
                break
            self._look_up_ended.wait(left)

        # Nobody joins a lookup's thread, and only Linux shows when a thread is really gone.
        for thread, end in self._exits.items():
            while monotonic() < end and os.access(f"/proc/self/task/{thread}", os.F_OK):
                sleep(_EXIT_POLL_SECONDS)

    def after_fork(self) -> None:
        """Let the parent's threads continue."""
        self._forking.release()
        self.step.release()


_GUARDS: Final[dict[Process, ForkGuard]] = {}


def fork_guard() -> ForkGuard:
    """Return this process's ForkGuard, creating it on first use."""
    process = current_process()
    return _GUARDS.get(process) or _GUARDS.setdefault(process, ForkGuard())


def guarded_thread(work: Callable[[], None], name: str) -> threading.Thread:
    """Return an unstarted daemon thread whose exit never overlaps with a fork."""
    creator = threading.get_native_id()

    def run() -> None:
        try:
            work()
        finally:
            if threading.get_native_id() != creator:  # A greenlet has no native thread to exit.
                fork_guard().begin_exit()

    # In a free-threaded build, a thread inherits its creator's context variables by default.
    return threading.Thread(target=run, name=name, daemon=True, context=Context())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=lambda: fork_guard().before_fork(),
        after_in_parent=lambda: fork_guard().after_fork(),
        after_in_child=_Generation.forked,
    )
