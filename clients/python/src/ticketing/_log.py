"""Keeps the program's log handlers from disturbing an engine."""

import atexit
import contextlib
import logging
import threading
from collections import deque
from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from typing import ClassVar, Final, NamedTuple

from ._clocks import monotonic
from ._limits import LOG_BACKLOG_COUNT_MAX

_LOGGER: Final = logging.getLogger("ticketing")


class Log:
    """Logs in the calling thread. AsyncBroker uses this, because a handler may need its loop."""

    __slots__ = ()

    def log(
        self, level: int, message: str, *arguments: object, exc_info: BaseException | None = None
    ) -> None:
        """Log a message."""
        with contextlib.suppress(Exception):  # A failing log cannot report itself.
            _LOGGER.log(level, message, *arguments, exc_info=exc_info)


class _Message(NamedTuple):
    write: Callable[[], None]
    #: Whether the main thread had already ended when this message was queued.
    is_late: bool


class BackgroundLog(Log):
    """Logs in a separate thread, so that slow handlers don't delay renewals and replies.

    Messages keep their order, and the thread runs only while some are queued. At exit, Python waits
    for the messages that were queued before the main thread ended. Later messages go to a daemon
    thread, because a reconnecting broker could otherwise delay the exit forever.
    """

    __slots__ = ("_backlog", "_began_after_end", "_thread", "_writing")

    has_ended: ClassVar[bool] = False

    def __init__(self) -> None:
        self._backlog: deque[_Message] = deque(maxlen=LOG_BACKLOG_COUNT_MAX)
        #: Whether the broker was created after our atexit handler ran, by a later handler.
        self._began_after_end = BackgroundLog.has_ended
        self._thread: threading.Thread | None = None
        #: Held while a thread is writing messages. It is used as an atomic flag and never waited
        #: for.
        self._writing = threading.Lock()

    def log(
        self, level: int, message: str, *arguments: object, exc_info: BaseException | None = None
    ) -> None:
        """Log a message soon, with the caller's context variables."""
        if not _LOGGER.isEnabledFor(level):
            return

        write = partial(_LOGGER.log, level, message, *arguments, exc_info=exc_info)
        is_late = not threading.main_thread().is_alive()
        self._backlog.append(_Message(partial(copy_context().run, write), is_late))

        if self._writing.acquire(blocking=False) and not self._start(is_late):
            self._write(takes_late=True)

    def flush(self, seconds: float) -> None:
        """Wait up to `seconds` for the queued messages to be logged."""
        end = monotonic() + seconds
        joined = threading.current_thread()
        while (thread := self._thread) is not None and thread is not joined:
            thread.join(end - monotonic())
            joined = thread

    def _start(self, is_late: bool) -> bool:
        """Start a thread that writes, and return whether that was possible."""
        thread = threading.Thread(
            target=self._write, args=(is_late,), name="ticketing-log", daemon=is_late
        )
        try:
            thread.start()
        except RuntimeError:  # The system has no more threads, or Python is shutting down.
            return False
        self._thread = thread
        return True

    def _write(self, takes_late: bool) -> None:
        while self._began_after_end or not BackgroundLog.has_ended:
            if not self._backlog:
                self._writing.release()
                # A message queued just before we cleared the flag has no writer, so check again.
                if not (self._backlog and self._writing.acquire(blocking=False)):
                    return
            elif self._backlog[0].is_late and not takes_late:
                if not self._start(is_late=True):
                    self._writing.release()
                return
            else:
                with contextlib.suppress(BaseException):  # A failing log cannot report itself.
                    self._backlog.popleft().write()


@atexit.register
def _end_background_logs() -> None:
    """Stop background logging at exit, so that logging.shutdown() can lock the handlers."""
    BackgroundLog.has_ended = True
