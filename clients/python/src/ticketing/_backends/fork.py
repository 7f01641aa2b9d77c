"""The process that owns a broker."""

from __future__ import annotations

import os

from .._errors import ClosedError


class _Process:
    """The current process. A fork replaces it, even one with the same id in a new namespace."""

    current: object = object()

    @classmethod
    def forked(cls) -> None:
        cls.current = object()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_Process.forked)


class Owner:
    """The process that created a broker.

    A fork has copies of the objects, but neither the threads nor the connections. Calls could block
    for ever there.
    """

    __slots__ = ("_id", "_process")

    def __init__(self) -> None:
        self._process = _Process.current
        #: A fork that C code makes, such as uWSGI's, runs no hooks of Python.
        self._id = os.getpid()

    def is_current(self) -> bool:
        """Whether the current process is the owner."""
        return self._id == os.getpid() and self._process is _Process.current

    def check(self) -> None:
        """Raise ClosedError in a fork."""
        if self._id != os.getpid() or self._process is not _Process.current:
            raise ClosedError(
                "the broker belongs to the parent process of this fork; create a new one in the "
                "child"
            )
