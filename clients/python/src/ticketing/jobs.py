"""Runs a job once among hosts, with any scheduler.

@run_once(broker, "daily report", hold_min=60)
def report() -> None:
    save(fence=current_ticket().token)
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
import os
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextvars import ContextVar
from typing import Any, Final, ParamSpec, TypeVar, overload

from ._adapting import (
    LOGGER,
    MARKER_SUFFIX,
    Held,
    TimeLimit,
    check_seconds,
    key_of,
    log_loss,
)
from ._api.aio import AsyncBroker, AsyncTicket
from ._api.blocking import Broker, Ticket
from ._api.ticket import BaseTicket
from ._clocks import monotonic
from ._config.settings import check_terms
from ._errors import InsufficientLeaseError, InvalidInputError, TimeoutError
from ._limits import HOLD_SECONDS_MAX, LEASE_SECONDS_MAX

__all__ = ["current_ticket", "run_once"]

P = ParamSpec("P")
R = TypeVar("R")
B = TypeVar("B", Broker, AsyncBroker)

_CURRENT: Final[ContextVar[Ticket | AsyncTicket]] = ContextVar("ticketing.jobs")


def current_ticket() -> Ticket | AsyncTicket:
    """Return the ticket of the running job, with the fencing token and on_lease_end.

    Raises:
        RuntimeError: the caller is no job of run_once.

    """
    ticket = _CURRENT.get(None)
    if ticket is None:
        raise RuntimeError("no job runs here; call it in a function with @run_once, in its thread")
    return ticket


class run_once:  # noqa: N801 - It is used as a decorator.
    """Lets a call run a function only if no host runs it, or has begun it a short time ago.

    Other calls return None at once. Any other reason not to run is raised, such as
    NotConnectedError. A run that outlasts its lock raises LeaseEndedError afterwards.
    """

    def __init__(
        self,
        broker: Broker | AsyncBroker | Callable[[], Broker | AsyncBroker],
        name: str,
        *,
        hold_min: float,
        lease: int = 30,
        hold_max: int | None = None,
        prefix: str = "",
    ) -> None:
        """Check the arguments. Times are in seconds.

        Args:
            broker: a broker, or a function that returns one for each run, as after a fork. An async
                function needs an AsyncBroker.
            name: any text. The key is made of it as in all adapters.
            hold_min: time after the beginning of a run in which no host begins another. More than
                250 s need a server that allows long holds.
            lease: longest run without hold_max, and the time after which the lock of a dead process
                is free: 1 to 250.
            hold_max: longest run. The server must allow long holds, unless it equals the lease.
            prefix: stands before the name in the key.

        Raises:
            InvalidInputError: an argument is invalid.

        """
        check_terms(0, lease, 0, hold_max)
        self._broker = broker
        self._key = key_of(prefix, name)
        self._hold_min = check_seconds("hold_min", hold_min)
        self._job: dict[str, Any] = {
            "key": self._key,
            "wait": 0,
            "lease": lease,
            "hold_max": None if hold_max == lease else hold_max,
        }
        #: A second lock keeps the minimum hold, so that the first can be released after the run.
        self._marker: dict[str, Any] = {
            "key": self._key + MARKER_SUFFIX,
            "wait": 0,
            "lease": min(math.ceil(hold_min), LEASE_SECONDS_MAX),
            "hold_max": HOLD_SECONDS_MAX if hold_min > LEASE_SECONDS_MAX else None,
        }
        #: By process id, because a fork has no part in its parent's run.
        self._running: dict[int, object] = {}

    @overload
    def __call__(
        self, work: Callable[P, Coroutine[Any, Any, R]]
    ) -> Callable[P, Coroutine[Any, Any, R | None]]: ...

    @overload
    def __call__(self, work: Callable[P, R]) -> Callable[P, R | None]: ...

    def __call__(self, work: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function or an async function."""
        if inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
            raise InvalidInputError("a generator would run after its lock; decorate its consumer")

        @functools.wraps(work)
        def blocking(*arguments: Any, **options: Any) -> Any:
            with self._turn() as is_free:
                return self._run(lambda: work(*arguments, **options)) if is_free else self._skip()

        @functools.wraps(work)
        async def asynchronous(*arguments: Any, **options: Any) -> Any:
            with self._turn() as is_free:
                if not is_free:
                    return self._skip()
                return await self._run_async(lambda: work(*arguments, **options))

        return asynchronous if inspect.iscoroutinefunction(work) else blocking

    def _run(self, work: Callable[[], object]) -> object:
        broker = self._broker_of(Broker)
        with contextlib.ExitStack() as held:
            try:
                ticket = held.enter_context(broker.acquire(**self._job))
                if self._hold_min:
                    self._keep(broker.acquire(**self._marker))
            except TimeoutError:
                return self._skip()
            held.enter_context(_running(ticket))
            return work()

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        broker = self._broker_of(AsyncBroker)
        async with contextlib.AsyncExitStack() as held:
            try:
                ticket = await held.enter_async_context(broker.acquire(**self._job))
                if self._hold_min:
                    self._keep(await broker.acquire(**self._marker))
            except TimeoutError:
                return self._skip()
            held.enter_context(_running(ticket))
            return await work()

    def _broker_of(self, kind: type[B]) -> B:
        broker = self._broker() if callable(self._broker) else self._broker
        if not isinstance(broker, kind):
            raise InvalidInputError(
                f"the job {self._key!r} got this {type(broker).__name__}; give an async function "
                "an AsyncBroker, and any other a Broker"
            )
        return broker

    @contextlib.contextmanager
    def _turn(self) -> Iterator[bool]:
        """Yield whether no run goes on in this process. One that has lost its lock still may."""
        process, run = os.getpid(), object()
        try:
            yield self._running.setdefault(process, run) is run
        finally:
            if self._running.get(process) is run:
                del self._running[process]

    def _skip(self) -> object:
        LOGGER.info("the job %r is skipped: it runs, or has begun within hold_min", self._key)
        return None

    def _keep(self, marker: BaseTicket) -> None:
        """Release the marker after hold_min. If the process ends before, its lease ends it."""
        limit = TimeLimit(marker, self._hold_min)

        def ended() -> None:
            if self._marker["hold_max"] and monotonic() < limit.ends_at:
                log_loss(marker)
            marker.abandon()

        marker.on_lease_end(ended)


@contextlib.contextmanager
def _running(ticket: Ticket | AsyncTicket) -> Iterator[None]:
    if ticket.remaining <= 0:  # The marker took that long.
        raise InsufficientLeaseError
    held = Held(ticket)
    before = _CURRENT.set(ticket)
    try:
        yield
    finally:
        _CURRENT.reset(before)
        if ticket.remaining <= 0:  # The release would cancel a notice that is late.
            held.log_loss()
