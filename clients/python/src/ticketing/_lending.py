"""Lends the connection of an idle broker to its callers, which saves two changes of threads."""

from __future__ import annotations

import contextlib
import os
import select
import selectors
import sys
import threading
from collections.abc import Sized
from typing import Any, Final, TypeVar

from . import _wire as wire
from ._clocks import monotonic
from ._connection import Connection
from ._engine import Engine
from ._errands import Errand

T = TypeVar("T")

#: More than any reply, so that bytes after it are noticed.
_RECEIVE_SIZE_BYTES: Final = 256

_BLOCKED_CALLER: Final = (
    "a caller was blocked while it used the connection; let signal handlers return soon"
)


class Lender:
    """What the loans of one worker share.

    It needs epoll, where a caller can hide a socket from the sleeping thread without waking it.
    """

    def __init__(self, engine: Engine, inbox: Sized, selector: selectors.BaseSelector) -> None:
        """Open the descriptors. Raises OSError without free ones."""
        assert sys.platform == "linux"
        assert isinstance(selector, selectors.EpollSelector)
        self.engine: Final = engine
        #: The work that waits for the thread. No caller may overtake it.
        self.inbox: Final = inbox
        with contextlib.ExitStack() as descriptors:
            self.watcher: Final = select.epoll.fromfd(os.dup(selector.fileno()))
            descriptors.callback(self.watcher.close)
            #: Wakes a caller whose reply the thread will read.
            self.bell: Final = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
            descriptors.callback(os.close, self.bell)
            self.close: Final = descriptors.pop_all().close
        self._has_rung = False

    @staticmethod
    def can_lend(engine: Engine, selector: selectors.BaseSelector) -> bool:
        """Whether callers can do without the thread.

        An interrupted step of TLS cannot be resumed, and a listener is called in the thread.
        gevent has a selector of its own.
        """
        is_epoll = type(selector) is getattr(selectors, "EpollSelector", None)
        has_means = is_epoll and hasattr(os, "eventfd") and hasattr(select, "epoll")
        return has_means and engine.settings.ssl is None and engine.listener is None

    def lend(self, connection: Connection) -> Loan:
        """Lend a connection on which nothing is under way."""
        if self._has_rung:
            self._has_rung = False
            os.read(self.bell, 8)
        return Loan(self, connection)

    def ring(self) -> None:
        """End the wait of a caller."""
        assert sys.platform == "linux"
        self._has_rung = True
        os.eventfd_write(self.bell, 1)


class Loan:
    """A connection that one caller at a time may use while the worker's thread sleeps.

    The thread recalls it whenever it wakes, before it does anything else. It then goes on with
    the errand that is under way, whatever step its caller has reached.
    """

    def __init__(self, lender: Lender, connection: Connection) -> None:
        session = connection.link.session
        assert session is not None
        self._lender: Final = lender
        self._connection: Final = connection
        self._session: Final = session
        self._socket: Final = connection.stream
        self._descriptor: Final = self._socket.fileno()
        self._last_id = session.last_id
        self._voters: Final = lender.engine.settings.voters
        self._patience_milliseconds: Final = lender.engine.timing.errand * 1000
        self._poller: Final = select.poll()
        self._poller.register(self._descriptor, select.POLLIN)
        self._poller.register(lender.bell, select.POLLIN)
        #: The errand under way. setdefault() takes the place and names its owner in one step.
        self._place: Final[dict[None, Errand[Any]]] = {}
        #: Held while a caller uses the socket, which never blocks.
        self._in_use: Final = threading.Lock()
        self._is_recalled = False

    # In a caller's thread.

    def run(self, errand: Errand[T]) -> T | None:
        """Return the outcome. After None or an exception, the caller must wake the thread."""
        if self._place.setdefault(None, errand) is not errand:
            return None
        try:
            if not (self._send(errand) and self._poller.poll(self._patience_milliseconds)):
                return None
            outcome = self._receive(errand)
        except (OSError, ValueError, wire.ProtocolError) as error:
            if not _is_own(error):
                raise  # A signal handler may raise an OSError too, such as TimeoutError.
            return None  # The thread meets the same fault, or has given the connection up.
        if outcome is None or errand.decide(outcome) is None:
            return None
        errand.record(outcome)
        self._last_id = errand.request_id
        del self._place[None]
        return outcome

    # A signal handler runs as soon as a call has returned, before its result is stored. With
    # extend(map()), the call and the storing are one step.

    def _send(self, errand: Errand[T]) -> bool:
        with self._in_use:
            if self._lender.inbox or self._is_recalled:
                return False
            errand.frame = frame = errand.encode(self._last_id + 1)
            if not frame:
                return False
            self._lender.watcher.modify(self._descriptor, 0)
            errand.request_id = self._last_id + 1
            errand.sent.extend(map(self._socket.send, (frame,)))
        return errand.sent[0] == len(frame)

    def _receive(self, errand: Errand[T]) -> T | None:
        with self._in_use:
            errand.is_receiving = True
            if self._lender.inbox or self._is_recalled:
                return None
            errand.received.extend(map(self._socket.recv, (_RECEIVE_SIZE_BYTES,)))
            self._lender.watcher.modify(self._descriptor, select.POLLIN)
        data = errand.received[0]
        reply = wire.decode_reply(data, 0, self._voters)
        if reply is None:
            return None
        op, request_id, value, end = reply
        if request_id != errand.request_id or end != len(data):
            return None
        return errand.judge(op, value, monotonic())

    # In the worker's thread.

    def recall(self) -> bool:
        """Take the connection back. Returns whether a caller was using it."""
        self._is_recalled = True
        is_free = self._wait_for_step()
        if not is_free:
            # A signal handler blocks in the middle of a step, which may still be completed.
            self._connection.give_up(user=self)
        errand = self._place.get(None)
        self._session.last_id = self._last_id
        if errand is not None and is_free:
            self._lender.watcher.modify(self._descriptor, select.POLLIN)
        if errand is not None and errand.request_id:
            self._lender.ring()
            self._take_over(errand, may_be_sent=bool(errand.sent) or not is_free)
        if not is_free:
            link = self._connection.link
            link.lost(link.epoch, _BLOCKED_CALLER, monotonic())
        return errand is not None

    def _wait_for_step(self) -> bool:
        """Return whether the caller has done with the socket."""
        errand = self._place.get(None)
        if errand is not None and errand.sent and not errand.is_receiving:
            return True  # Most signals arrive during send(); their handlers may need the broker.
        is_free = self._in_use.acquire(timeout=self._lender.engine.timing.recall)
        if is_free:
            self._in_use.release()
        return is_free

    def _take_over(self, errand: Errand[T], *, may_be_sent: bool) -> None:
        """Let the engine catch up with the errand."""
        outcome = errand.decide(None)
        if outcome is not None:
            errand.record(outcome)
            self._session.last_id = errand.request_id
        elif may_be_sent:
            link = self._connection.link
            self._session.last_id = errand.request_id - 1
            errand.start(errand.moment[0])
            link.take_queue(self._session, errand.moment)
            self._connection.resume(errand.frame[sum(errand.sent) :], b"".join(errand.received))
            self._connection.ready()  # The selector has not seen it, and deadlines come next.


def _is_own(error: BaseException) -> bool:
    """Whether this package has raised the error."""
    step = error.__traceback__
    while step is not None and step.tb_next is not None:
        step = step.tb_next
    return step is not None and step.tb_frame.f_globals.get("__package__") == __package__
