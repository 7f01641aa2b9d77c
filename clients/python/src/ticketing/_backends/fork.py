"""Tells a process from its forks, and keeps a fork from copying a step of TLS that is under way."""

from __future__ import annotations

import os
import threading
from typing import Final, TypeAlias

#: A fork that C code makes, such as uWSGI's, runs no hooks of Python, and so changes only the
#: process id. A fork into a new namespace may have the same id, and changes only the other part.
Process: TypeAlias = tuple[int, object]


class _Generation:
    """Each fork that Python knows of replaces it."""

    current: object = object()

    @classmethod
    def forked(cls) -> None:
        cls.current = object()


def current_process() -> Process:
    """Return a value that differs from that of every ancestor."""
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


_TLS_LOCKS: Final[dict[Process, threading.RLock]] = {}


def tls_lock() -> threading.RLock:
    """Return the lock that a broker's thread holds during a step of TLS. A fork waits for it.

    OpenSSL runs outside the interpreter's lock and has locks of its own. If a fork copied one while
    it is held, the child's first handshake would hang.
    """
    return _TLS_LOCKS.setdefault(current_process(), threading.RLock())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=lambda: tls_lock().acquire(),
        after_in_parent=lambda: tls_lock().release(),
        after_in_child=_Generation.forked,
    )
