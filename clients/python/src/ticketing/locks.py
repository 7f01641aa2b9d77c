"""Locks with the arguments and methods of redis-py's Lock.

with Lock(broker, "order 1234", timeout=30, blocking_timeout=5):
    ...
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import Iterator
from types import SimpleNamespace, TracebackType
from typing import Final, Generic, Literal, NoReturn, TypeVar

from ._adapting import LOGGER, Held, TimeLimit, check_seconds, key_of
from ._api.aio import AsyncBroker, AsyncTicket
from ._api.blocking import Broker, Ticket
from ._api.waiter import Waiter
from ._clocks import monotonic
from ._config.settings import check_terms
from ._core.request import Promise
from ._errors import InvalidInputError, TimeoutError
from ._limits import HOLD_SECONDS_MAX, LEASE_SECONDS_MAX, WAIT_SECONDS_MAX

__all__ = ["AsyncLock", "Lock", "LockError", "LockNotOwnedError"]

B = TypeVar("B", Broker, AsyncBroker)
T = TypeVar("T", Ticket, AsyncTicket)

#: What the time in the queue can cost of a lease.
_QUEUE_COST_SECONDS_MAX: Final = 2


class LockError(ValueError):
    """A lock was not acquired in time, or was used without being acquired."""

    def __init__(self, message: str | None = None, lock_name: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.lock_name = lock_name


class LockNotOwnedError(LockError):
    """The lock was acquired, but has reached its timeout or was lost."""


def _limit_of(ticket: Ticket | AsyncTicket) -> TimeLimit:
    assert isinstance(ticket._grant, TimeLimit)
    return ticket._grant


class _BaseLock(Generic[B, T]):
    """The part of the two locks that does not wait."""

    _BROKER: type[B]

    def __init__(
        self,
        broker: B,
        name: str,
        timeout: float | None = None,
        sleep: float = 0.1,
        blocking: bool = True,
        blocking_timeout: float | None = None,
        thread_local: bool = True,
        raise_on_release_error: bool = True,
        *,
        prefix: str = "",
        lease: int = 30,
        hold_max: int | None = None,
    ) -> None:
        """Check the arguments. Nothing is sent. Times are in seconds.

        Args:
            broker: takes the place of the Redis client.
            name: any text. The key is made of it as in all adapters.
            timeout: time after which the lock is freed. None, 0 or more than 250 s need a server
                that allows long holds.
            sleep: pause between tries in the last second of a wait. Before that, the call queues.
            blocking: whether acquire() waits.
            blocking_timeout: longest wait. None waits for ever.
            thread_local: whether only the thread that has acquired the lock owns it.
            raise_on_release_error: whether the end of a with block raises LockError, or logs it.
            prefix: stands before the name in the key.
            lease: time after which the long hold of a dead process is free: 1 to 250.
            hold_max: asks for a long hold with this bound, which extend() and reacquire() need.
                The bound of other long holds is 30 days.

        Raises:
            InvalidInputError: an argument is invalid.

        """
        if not isinstance(broker, self._BROKER):
            raise InvalidInputError(
                f"{type(self).__name__} needs a ticketing.{self._BROKER.__name__}, not this "
                f"{type(broker).__name__}"
            )
        self._broker: B = broker
        self._key = key_of(prefix, name)
        self.name = name
        self.timeout = timeout
        self.sleep = sleep
        self.blocking = blocking
        self.blocking_timeout = blocking_timeout
        self.raise_on_release_error = raise_on_release_error
        self._lease = check_terms(0, lease, 0, None).lease
        self._hold_max = hold_max
        self._local = threading.local() if thread_local else SimpleNamespace()
        terms = self._terms(0)
        check_terms(0, terms[0], 0, terms[1])

    @property
    def ticket(self) -> T | None:
        """The ticket, with the fencing token and on_lease_end, from acquire() until release()."""
        held = self._held()
        return None if held is None else held.ticket

    def locked(self) -> NoReturn:
        """Raise NotImplementedError: the server does not tell clients who holds a key."""
        raise NotImplementedError(
            "locked() is not offered, because a client cannot ask whether another holds a key; "
            "use acquire(blocking=False), or owned() for your own lock"
        )

    def _held(self) -> Held[T] | None:
        held: Held[T] | None = getattr(self._local, "held", None)
        return held

    def _terms(self, wait: int) -> tuple[int, int | None]:
        """Return the lease and hold_max of a request. They cover the timeout."""
        timeout = check_seconds("timeout", self.timeout or 0)
        lease = math.ceil(timeout) + (_QUEUE_COST_SECONDS_MAX if wait else 0)
        if self._hold_max is None and 0 < timeout <= LEASE_SECONDS_MAX:
            return min(lease, LEASE_SECONDS_MAX), None
        hold_max = HOLD_SECONDS_MAX if self._hold_max is None else self._hold_max
        if check_seconds("hold_max", hold_max) < max(timeout, 1):
            raise InvalidInputError(f"hold_max {hold_max}: it must be at least the timeout, and 1")
        return min(self._lease, hold_max), hold_max

    def _tries(
        self, sleep: float | None, blocking: bool | None, seconds: float | None, token: object
    ) -> Iterator[tuple[float, int]]:
        """Yield the pause before each request, and its wait."""
        if token is not None:
            raise NotImplementedError(
                "token= is not offered, because the server chooses tokens; read ticket.token"
            )
        sleep = check_seconds("sleep", self.sleep if sleep is None else sleep)
        seconds = self.blocking_timeout if seconds is None else seconds
        if not (self.blocking if blocking is None else blocking):
            seconds = 0
        left = math.inf if seconds is None else seconds
        if math.isnan(left):
            raise InvalidInputError("blocking_timeout is nan: give a number of seconds, or None")
        end = monotonic() + left
        yield 0, int(min(max(left, 0), WAIT_SECONDS_MAX))
        while (left := end - monotonic()) >= min(sleep, 1):
            # The server waits only for whole seconds.
            yield (sleep, 0) if left < 1 else (0, int(min(left, WAIT_SECONDS_MAX)))

    def _keep(self, ticket: T) -> Literal[True]:
        TimeLimit(ticket, self.timeout or math.inf)
        self._local.held = Held(ticket)
        return True

    def _ask(self, answered: Promise[bool]) -> bool:
        """Ask the server about a long hold, and return whether there is one to ask about."""
        ticket = self.ticket
        hold = None if ticket is None else _limit_of(ticket).hold
        if ticket is not None and hold is not None:
            ticket._post(lambda: hold.ask(answered, monotonic()))
        return hold is not None

    def _owned(self) -> bool:
        ticket = self.ticket
        return ticket is not None and ticket.remaining > 0

    def _acquired(self, action: str) -> Held[T]:
        held = self._held()
        if held is None:
            raise LockError(f"cannot {action} the lock {self.name!r}: acquire it first", self.name)
        return held

    def _not_owned(self) -> LockNotOwnedError:
        return LockNotOwnedError(
            f"the lock {self.name!r} has reached its timeout or was lost, so another client may "
            "have held it meanwhile",
            self.name,
        )

    def _not_acquired(self) -> LockError:
        return LockError(
            f"the lock {self.name!r} was not acquired in time; wait longer or try again", self.name
        )

    def _forget(self, held: Held[T], was_valid: bool, was_released: bool) -> None:
        """End a release. Another thread or task may have acquired this object since it began."""
        if self._held() is held:
            self._local.held = None
        if not (was_valid and was_released):
            held.log_loss()
            raise self._not_owned()

    def _end_block(self, error: LockError) -> None:
        if self.raise_on_release_error:
            raise error
        LOGGER.warning("%s", error)

    def _move_end(self, action: str, seconds: float, *, from_now: bool) -> Literal[True]:
        ticket = self._acquired(action).ticket
        limit = _limit_of(ticket)
        if not self.timeout:
            raise LockError(f"cannot {action} the lock {self.name!r}: it has no timeout", self.name)
        hold_max = self._terms(0)[1]
        if hold_max is None:
            raise NotImplementedError(
                f"{action}() is not offered for a plain lease; give the lock a hold_max, and set "
                "TICKETING_LONG_HOLDS on the server"
            )
        if ticket.remaining <= 0:  # It also keeps an end that has passed from moving.
            raise self._not_owned()
        now = monotonic()
        end = (now if from_now else limit.ends_at) + seconds
        if end > limit.received_at + hold_max:
            raise LockError(
                f"cannot {action} the lock {self.name!r} beyond its hold_max of {hold_max} s; "
                "raise that",
                self.name,
            )
        if end > now:
            limit.ends_at = end
        if ticket.remaining <= 0:
            raise self._not_owned()
        return True


class Lock(_BaseLock[Broker, Ticket]):
    """A lock for blocking code. It is not re-entrant."""

    _BROKER = Broker

    def acquire(
        self,
        sleep: float | None = None,
        blocking: bool | None = None,
        blocking_timeout: float | None = None,
        token: None = None,
    ) -> bool:
        """Return whether the lock was acquired. The defaults are the constructor's arguments.

        Raises:
            TicketingError: any reason but another holder, such as NotConnectedError.

        """
        for pause, wait in self._tries(sleep, blocking, blocking_timeout, token):
            if pause:
                time.sleep(pause)
            lease, hold_max = self._terms(wait)
            try:
                ticket = self._broker.acquire(self._key, wait=wait, lease=lease, hold_max=hold_max)
            except TimeoutError:
                continue
            return self._keep(ticket)
        return False

    def release(self) -> None:
        """Release the lock. After a TicketingError, it can be called again.

        Raises:
            LockError: the lock was not acquired.
            LockNotOwnedError: it has reached its timeout or was lost.

        """
        held = self._acquired("release")
        was_valid = held.ticket.remaining > 0
        self._forget(held, was_valid, held.ticket.release())

    def owned(self) -> bool:
        """Whether this object holds the lock. Only for a long hold is the server asked."""
        self._refresh()
        return self._owned()

    def extend(self, additional_time: float, replace_ttl: bool = False) -> Literal[True]:
        """Add to the time that a long hold has left, or replace it."""
        self._refresh()
        return self._move_end("extend", additional_time, from_now=replace_ttl)

    def reacquire(self) -> Literal[True]:
        """Begin the timeout of a long hold again."""
        self._refresh()
        return self._move_end("reacquire", self.timeout or 0, from_now=True)

    def _refresh(self) -> None:
        """Learn of a loss. Without an answer, the last confirmed lease still counts."""
        answered: Waiter[bool] = Waiter()
        if self._ask(answered):
            answered.wait(self._broker._timing.release_window, lambda: False)

    def __enter__(self) -> Lock:
        if not self.acquire():
            raise self._not_acquired()
        return self

    def __exit__(
        self,
        exc_type: type[BaseException] | None,
        exc: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            self.release()
        except LockError as error:
            self._end_block(error)


class AsyncLock(_BaseLock[AsyncBroker, AsyncTicket]):
    """Lock for asyncio. All tasks of the loop share what one object owns."""

    _BROKER = AsyncBroker

    async def acquire(
        self,
        blocking: bool | None = None,
        blocking_timeout: float | None = None,
        token: None = None,
        *,
        sleep: float | None = None,
    ) -> bool:
        """See Lock.acquire()."""
        for pause, wait in self._tries(sleep, blocking, blocking_timeout, token):
            if pause:
                await asyncio.sleep(pause)
            lease, hold_max = self._terms(wait)
            try:
                ticket = await self._broker.acquire(
                    self._key, wait=wait, lease=lease, hold_max=hold_max
                )
            except TimeoutError:
                continue
            return self._keep(ticket)
        return False

    async def release(self) -> None:
        """See Lock.release()."""
        held = self._acquired("release")
        was_valid = held.ticket.remaining > 0
        self._forget(held, was_valid, await held.ticket.release())

    async def owned(self) -> bool:
        """See Lock.owned()."""
        await self._refresh()
        return self._owned()

    async def extend(self, additional_time: float, replace_ttl: bool = False) -> Literal[True]:
        """See Lock.extend()."""
        await self._refresh()
        return self._move_end("extend", additional_time, from_now=replace_ttl)

    async def reacquire(self) -> Literal[True]:
        """See Lock.reacquire()."""
        await self._refresh()
        return self._move_end("reacquire", self.timeout or 0, from_now=True)

    async def _refresh(self) -> None:
        answered: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        if self._ask(answered):
            await asyncio.wait([answered], timeout=self._broker._timing.release_window)

    async def __aenter__(self) -> AsyncLock:
        if not await self.acquire():
            raise self._not_acquired()
        return self

    async def __aexit__(
        self,
        exc_type: type[BaseException] | None,
        exc: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            await self.release()
        except LockError as error:
            self._end_block(error)
