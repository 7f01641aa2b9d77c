"""Keeps the program's log handlers from disturbing an engine."""

from __future__ import annotations

import contextlib
import logging
import threading
from collections import deque
from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from typing import Final

from ._limits import LOG_BACKLOG_COUNT_MAX

_LOGGER: Final = logging.getLogger("ticketing")


class Log:
    """Logs at once. An event loop does so, because a handler may need that loop."""

    __slots__ = ()

    def log(
        self, level: int, message: str, *arguments: object, exc_info: BaseException | None = None
    ) -> None:
        """Log a message."""
        with contextlib.suppress(Exception):  # A failing log cannot report itself.
            _LOGGER.log(level, message, *arguments, exc_info=exc_info)


class BackgroundLog(Log):
    """Keeps handlers away from a thread that renews leases and reads replies.

    It logs the messages in order, in one thread that runs only while there are any.
    """

    __slots__ = ("_backlog", "_thread", "_writing")

    def __init__(self) -> None:
        self._backlog: deque[Callable[[], None]] = deque(maxlen=LOG_BACKLOG_COUNT_MAX)
        self._thread: threading.Thread | None = None
        #: An atomic flag that says whether a thread writes. Nothing waits for it.
        self._writing = threading.Lock()

    def log(
        self, level: int, message: str, *arguments: object, exc_info: BaseException | None = None
    ) -> None:
        """Log a message soon, with the caller's context variables."""
        if not _LOGGER.isEnabledFor(level):
            return
        write = partial(_LOGGER.log, level, message, *arguments, exc_info=exc_info)
        self._backlog.append(partial(copy_context().run, write))
        if not self._writing.acquire(blocking=False):
            return
        # A daemon thread would lose the last messages of a program.
        thread = threading.Thread(target=self._write, name="ticketing-log", daemon=False)
        try:
            thread.start()
            self._thread = thread
        except RuntimeError:  # The system has no more threads, or Python 3.12 is shutting down.
            self._write()

    def flush(self, seconds: float) -> None:
        """Wait up to this time until the messages have been logged."""
        thread = self._thread
        if thread is not None and thread is not threading.current_thread():
            thread.join(seconds)

    def _write(self) -> None:
        while True:
            while self._backlog:
                with contextlib.suppress(BaseException):  # A failing log cannot report itself.
                    self._backlog.popleft()()
            self._writing.release()
            # A message that came just before that release has started no thread.
            if not (self._backlog and self._writing.acquire(blocking=False)):
                return
