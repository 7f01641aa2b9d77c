"""The same programs on redis-py's Lock, with a real Redis, and on ours."""

import asyncio
import functools
import subprocess
import tempfile
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import redis
import redis.asyncio

from operating import until
from support import PATIENCE
from ticketing import AsyncBroker, Broker
from ticketing.locks import AsyncLock, Lock

#: Makes a lock of a name and options.
Locks = Callable[..., Any]

pytestmark = pytest.mark.ticketing(long_holds=True)


@pytest.fixture
def redis_socket() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as directory:  # The path of a socket must be short.
        path = Path(directory, "redis")
        command = ["redis-server", "--port", "0", "--unixsocket", str(path), "--save", ""]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL) as server:
            try:
                until(lambda: path.exists() and redis_answers(str(path)))
                yield str(path)
            finally:
                server.kill()


def redis_answers(path: str) -> bool:
    try:
        with redis.Redis(unix_socket_path=path, socket_timeout=PATIENCE) as client:
            return bool(client.ping())
    except redis.ConnectionError:
        return False


def on_both(program: Callable[[Locks], object], path: str, broker: Broker) -> list[object]:
    """Return the program's result with redis-py, and that with our lock."""
    with redis.Redis(unix_socket_path=path, socket_timeout=PATIENCE) as client:
        with ThreadPoolExecutor(2) as pool:
            return list(pool.map(program, [client.lock, functools.partial(Lock, broker)]))


def on_both_async(program: Callable[[Locks], Awaitable[object]], path: str) -> list[object]:
    async def main() -> list[object]:
        async with redis.asyncio.Redis(unix_socket_path=path, socket_timeout=PATIENCE) as client:
            async with AsyncBroker.from_env(pending_limit=4) as broker:
                ours = functools.partial(AsyncLock, broker)
                return list(await asyncio.gather(program(client.lock), program(ours)))

    return asyncio.run(main())


def outcome(call: Callable[[], object]) -> object:
    try:
        return call()
    except ValueError as error:  # Both LockErrors are.
        return type(error).__name__


async def outcome_async(call: Awaitable[object]) -> object:
    try:
        return await call
    except ValueError as error:
        return type(error).__name__


def test_an_extended_lock_outlasts_its_first_timeout(
    redis_socket: str, ticketing_broker: Broker
) -> None:
    def program(locks: Locks) -> object:
        extended, reacquired = (locks(name, timeout=3, blocking=False) for name in "ab")
        with extended, reacquired:
            reacquired.timeout = 600
            changes = [extended.extend(300), extended.extend(300), reacquired.reacquire()]
            rivals = [locks("a", 3).acquire(blocking_timeout=4), locks("b", 3).acquire(None, False)]
            return changes, rivals, [extended.owned(), reacquired.owned()]

    expected = [True] * 3, [False] * 2, [True] * 2
    assert on_both(program, redis_socket, ticketing_broker) == [expected] * 2


def test_an_extended_lock_ends_at_its_new_time(redis_socket: str, ticketing_broker: Broker) -> None:
    def program(locks: Locks) -> object:
        lock = locks("k", timeout=200, blocking=False)
        before = [outcome(lambda: lock.extend(1)), outcome(lock.reacquire)]
        assert lock.acquire()
        assert lock.extend(600)
        assert lock.extend(1, replace_ttl=True)
        with locks("k", timeout=200, blocking_timeout=PATIENCE):
            calls = [lock.owned, lambda: lock.extend(1), lock.reacquire, lock.release, lock.release]
            return before, [outcome(call) for call in calls]

    expected = ["LockError"] * 2, [False, *["LockNotOwnedError"] * 3, "LockError"]
    assert on_both(program, redis_socket, ticketing_broker) == [expected] * 2


@pytest.mark.usefixtures("ticketing_server")
def test_other_tasks_may_acquire_extend_and_release_a_lock(redis_socket: str) -> None:
    async def program(locks: Locks) -> object:
        lock = locks("k", timeout=3, blocking=False)
        assert await asyncio.create_task(lock.acquire())
        changes = await asyncio.gather(lock.extend(600), lock.extend(600))
        rival = await locks("k", timeout=3).acquire(blocking_timeout=4)
        await asyncio.shield(lock.release())
        return changes, rival, await lock.acquire(), await lock.release()

    assert on_both_async(program, redis_socket) == [([True] * 2, False, True, None)] * 2


@pytest.mark.usefixtures("ticketing_server")
def test_a_task_that_outlasts_its_timeout_leaves_the_next_task_its_lock(redis_socket: str) -> None:
    """Here we do better than the original, in which the first task frees the second's lock."""

    async def program(locks: Locks) -> object:
        lock, taken, left = locks("k", timeout=0.2), asyncio.Event(), asyncio.Event()

        async def second() -> bool:
            lock.timeout = 200
            async with lock:
                taken.set()
                await left.wait()
                return bool(await lock.owned())

        async def first() -> None:
            async with lock:
                successors.append(asyncio.create_task(outcome_async(second())))
                await taken.wait()

        successors: list[asyncio.Task[object]] = []
        ended = await outcome_async(first())
        is_free = await locks("k", timeout=200).acquire(blocking=False)
        left.set()
        return ended, is_free, await successors[0]

    original, ours = on_both_async(program, redis_socket)
    assert original == (None, True, "LockError")
    assert ours == ("LockNotOwnedError", False, True)


@pytest.mark.usefixtures("ticketing_server")
def test_calls_beyond_the_pending_limit_wait_their_turn(redis_socket: str) -> None:
    async def program(locks: Locks) -> object:
        async def use(number: int) -> int:
            async with locks(f"k{number}", timeout=200, blocking=False):
                return number

        return await asyncio.gather(*map(use, range(12)))

    assert on_both_async(program, redis_socket) == [list(range(12))] * 2
