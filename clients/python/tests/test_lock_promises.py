"""Lock and AsyncLock report success only for time that they have, even on a faulty network."""

import asyncio
import contextlib
import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

import pytest

from operating import until
from proxy import Proxy
from support import PATIENCE
from ticketing import AsyncBroker, Broker, ReleaseUnconfirmedError
from ticketing._wire import RENEWAL_KEY
from ticketing.locks import AsyncLock, Lock, LockNotOwnedError
from ticketing.testing import DevServer

pytestmark = pytest.mark.ticketing(long_holds=True)
plain_and_long = pytest.mark.parametrize("hold_max", [None, 3600], ids=["plain", "long hold"])

OUTAGE_SECONDS = 10
#: The keys in the frame that renews the lock "k", each after its length.
RENEWAL = bytes([len(RENEWAL_KEY)]) + RENEWAL_KEY + b"\x01k"


class Holder:
    """Calls either kind of lock from a coroutine."""

    def __init__(self, lock: Lock | AsyncLock) -> None:
        self.lock = lock

    def call(self, name: str, *arguments: object) -> asyncio.Task[Any]:
        method = getattr(self.lock, name)
        if isinstance(self.lock, Lock):
            return asyncio.create_task(asyncio.to_thread(method, *arguments))
        return asyncio.create_task(method(*arguments))

    @property
    def valid_before(self) -> float:
        assert self.lock.ticket is not None
        return self.lock.ticket.valid_before


#: Acquires a lock with the given options through the proxy, and runs a program on its Holder.
Run = Callable[..., None]


@pytest.fixture
def proxy(ticketing_server: DevServer) -> Iterator[Proxy]:
    with Proxy(ticketing_server) as started:
        yield started


@pytest.fixture(params=[Lock, AsyncLock])
def run(request: pytest.FixtureRequest, proxy: Proxy) -> Run:
    async def main(program: Callable[[Holder], Awaitable[None]], **options: Any) -> None:
        async with contextlib.AsyncExitStack() as stack:
            broker: Broker | AsyncBroker
            if request.param is Lock:
                broker = stack.enter_context(Broker(proxy.address))
                broker.ready(PATIENCE)
            else:
                broker = await stack.enter_async_context(AsyncBroker(proxy.address))
                await broker.ready(PATIENCE)

            lock = request.param(broker, "k", blocking=False, thread_local=False, **options)
            holder = Holder(lock)
            assert await holder.call("acquire")
            await program(holder)

    return lambda program, **options: asyncio.run(main(program, **options))


@contextlib.asynccontextmanager
async def unanswered(proxy: Proxy) -> AsyncIterator[None]:
    """Hold all answers back from now on, and wait until the block's renewal has been sent."""
    proxy.answers.silence(math.inf)
    proxy.requests.received.clear()
    yield
    await asyncio.to_thread(until, lambda: RENEWAL in proxy.requests.received)


def test_overlapping_extensions_all_add_their_time(run: Run, proxy: Proxy) -> None:
    async def program(holder: Holder) -> None:
        first = holder.valid_before
        proxy.answers.delay_seconds = 0.3
        await asyncio.gather(holder.call("extend", 5), holder.call("extend", 7))
        assert holder.valid_before - first == pytest.approx(12)

    run(program, timeout=100, lease=250, hold_max=3600)


def test_an_extension_that_an_outage_leaves_unconfirmed_fails(run: Run, proxy: Proxy) -> None:
    async def program(holder: Holder) -> None:
        proxy.cut(math.inf)
        with pytest.raises(LockNotOwnedError):
            await holder.call("reacquire")

    # The lease outlasts the 6 s for which a call waits for one renewal.
    run(program, timeout=600, lease=8)


@plain_and_long
def test_an_earlier_renewal_does_not_confirm_an_extension(
    run: Run, proxy: Proxy, hold_max: int | None
) -> None:
    async def program(holder: Holder) -> None:
        async with unanswered(proxy):
            earlier = holder.call("reacquire")

        began = time.monotonic()
        proxy.answers.silence(0.3)
        await asyncio.gather(earlier, holder.call("reacquire"))
        assert holder.valid_before >= began + 100

    run(program, timeout=100, lease=100, hold_max=hold_max)


@plain_and_long
def test_the_wait_for_the_server_does_not_use_up_an_extension(
    run: Run, proxy: Proxy, hold_max: int | None
) -> None:
    async def program(holder: Holder) -> None:
        async with unanswered(proxy):
            extension = holder.call("reacquire")

        healed_at = time.monotonic()
        proxy.answers.silence(0)
        assert await extension

        assert await holder.call("owned")  # After this renewal, only the timeout limits the lock.
        assert holder.valid_before >= healed_at + 100

    run(program, timeout=100, lease=100, hold_max=hold_max)


def test_an_unconfirmed_release_gives_the_lock_up(
    run: Run, proxy: Proxy, ticketing_broker: Broker
) -> None:
    async def program(holder: Holder) -> None:
        proxy.answers.silence(math.inf)
        with pytest.raises(ReleaseUnconfirmedError):
            await holder.call("release")

        proxy.answers.silence(0)
        await check_given_up(holder, ticketing_broker)

    run(program, timeout=100, lease=250, hold_max=3600)


@plain_and_long
@pytest.mark.parametrize("run", [AsyncLock], indirect=True)
def test_a_cancelled_release_gives_the_lock_up(
    run: Run, ticketing_broker: Broker, hold_max: int | None
) -> None:
    async def program(holder: Holder) -> None:
        release = holder.call("release")
        await asyncio.sleep(0)
        assert release.cancel()

        await check_given_up(holder, ticketing_broker)
        await holder.call("release")  # The program may still repeat it.

    run(program, timeout=100, lease=250, hold_max=hold_max)


async def check_given_up(holder: Holder, rival: Broker) -> None:
    with await asyncio.to_thread(rival.acquire, "k", wait=PATIENCE, lease=250):
        assert not await holder.call("owned")
        with pytest.raises(LockNotOwnedError, match="after release"):
            await holder.call("reacquire")
        with pytest.raises(LockNotOwnedError, match="after release"):
            await holder.call("extend", 1, True)


@pytest.mark.parametrize("hold_max", [None, 6])
def test_a_lock_whose_ticket_ends_just_before_its_timeout_is_freed(
    run: Run, proxy: Proxy, hold_max: int | None
) -> None:
    async def program(holder: Holder) -> None:
        ticket = holder.lock.ticket
        assert ticket is not None
        release = ticket.token.to_bytes(8, "big") + b"k"
        await asyncio.to_thread(until, lambda: release in proxy.requests.received)

    proxy.answers.delay_seconds = 0.2
    run(program, timeout=6, hold_max=hold_max)


@plain_and_long
def test_a_release_that_overtakes_a_heartbeat_does_not_make_it_fail(
    run: Run, proxy: Proxy, hold_max: int | None
) -> None:
    async def program(holder: Holder) -> None:
        async with unanswered(proxy):
            heartbeat = holder.call("reacquire")
        release = holder.call("release")
        assert await heartbeat

        proxy.answers.silence(0)
        await release

    run(program, timeout=100, lease=100, hold_max=hold_max)


@pytest.mark.parametrize(
    "options",
    [{"timeout": 60}, {"timeout": 8, "lease": 60, "hold_max": 3600}],
    ids=["beyond the lease", "within the lease"],
)
def test_a_heartbeat_survives_an_outage_that_its_lease_covers(
    run: Run, proxy: Proxy, options: dict[str, int]
) -> None:
    async def program(holder: Holder) -> None:
        assert await holder.call("reacquire")

        proxy.cut(OUTAGE_SECONDS)
        healed_at = time.monotonic() + OUTAGE_SECONDS
        while (began := time.monotonic()) < healed_at:
            assert await holder.call("reacquire")
            assert holder.valid_before >= began + options["timeout"]
            await asyncio.sleep(0.5)

        assert await holder.call("extend", 100)
        await holder.call("release")

    run(program, **options)
