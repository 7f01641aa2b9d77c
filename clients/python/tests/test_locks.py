"""The locks that are shaped like redis-py's, with a real server."""

import asyncio
import functools
import gc
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import Mock

import pytest

import ticketing
from operating import force_release, server_directory, until  # noqa: F401 - A fixture.
from support import PATIENCE, load
from ticketing import AsyncBroker, Broker, locks
from ticketing._adapting import key_of
from ticketing.locks import AsyncLock, Lock, LockError, LockNotOwnedError
from ticketing.testing import DevServer

long_holds = pytest.mark.ticketing(long_holds=True)


def test_names_become_the_keys_of_all_adapters() -> None:
    for case in load("inputs/lock-names"):
        if case["expect"] == "ok":
            assert key_of(case["prefix"], case["name"]) == case["key"], case["id"]
        else:
            with pytest.raises(ticketing.InvalidInputError, match="lock name"):
                key_of(case["prefix"], case["name"])


def test_one_of_two_locks_holds_a_name(ticketing_broker: Broker) -> None:
    first = Lock(ticketing_broker, "a b", 250, prefix="shop:")
    second = Lock(ticketing_broker, "shop:a b", 250, blocking_timeout=0.2)
    with first:
        assert first.ticket is not None
        assert first.ticket.key == "shop:a%20b"
        assert not second.acquire(blocking=False)
        assert (first.owned(), second.owned()) == (True, False)
        with pytest.raises(LockError, match="not acquired in time") as refusal, second:
            pass
        assert refusal.value.lock_name == "shop:a b"
    with pytest.raises(LockError, match="acquire it first"):
        first.release()
    assert second.acquire()
    second.release()


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (-1, [(0, 0)]),
        (5, [(0, 5)]),
        (600, [(0, 600)]),
        (604_890, [(0, 604_800), (0.1, 89.9)]),
        (1.6, [(0, 1.6)]),
    ],
)
def test_a_wait_is_split_into_requests(
    ticketing_broker: Broker,
    monkeypatch: pytest.MonkeyPatch,
    seconds: float,
    expected: list[tuple[float, float]],
) -> None:
    tries: list[tuple[float, float]] = []
    monkeypatch.setattr(locks, "monotonic", lambda: sum(map(sum, tries)))
    for one in Lock(ticketing_broker, "k", 10)._tries(0.25, True, seconds, None):
        tries.append(one)  # noqa: PERF402 - The clock reads the list.
    assert tries == expected


@pytest.mark.parametrize("is_blocking", [True, False])
def test_a_broker_that_times_out_at_once_causes_no_busy_loop(is_blocking: bool) -> None:
    acquire_set = Mock(side_effect=ticketing.TimeoutError)
    broker = Mock(spec=Broker if is_blocking else AsyncBroker, acquire_set=acquire_set)
    if is_blocking:
        assert not Lock(broker, "k", blocking_timeout=0.3).acquire()
    else:
        assert not asyncio.run(AsyncLock(broker, "k", blocking_timeout=0.3).acquire())
    assert acquire_set.call_count <= 4


@pytest.mark.usefixtures("ticketing_server")
@pytest.mark.parametrize(("seconds", "wait_max"), [(255, None), (256, 256), (None, 604_800)])
def test_only_a_wait_above_255_s_is_a_long_wait(seconds: int | None, wait_max: int | None) -> None:
    asked = []

    class Watched(Broker):
        def acquire_set(self, keys: Any, *, wait_max: Any = None, **terms: Any) -> Any:
            asked.append(wait_max)
            return super().acquire_set(keys, wait_max=wait_max, **terms)

    class AsyncWatched(AsyncBroker):
        def acquire_set(self, keys: Any, *, wait_max: Any = None, **terms: Any) -> Any:
            asked.append(wait_max)
            return super().acquire_set(keys, wait_max=wait_max, **terms)

    async def main() -> None:
        async with AsyncWatched.from_env() as broker:
            async with AsyncLock(broker, "a", 60, blocking_timeout=seconds):
                pass

    with Watched.from_env() as broker, Lock(broker, "b", 60, blocking_timeout=seconds):
        asyncio.run(main())
    assert asked == [wait_max, wait_max]


@pytest.mark.usefixtures("ticketing_server")
def test_a_wrapped_broker_gets_a_long_wait_too() -> None:
    with Broker.from_env() as broker:
        acquire_set = Mock(side_effect=broker.acquire_set)
        with Lock(Mock(spec=Broker, acquire_set=acquire_set), "k", 60) as lock:
            assert lock.owned()
    assert acquire_set.call_args.kwargs["wait_max"] == 604_800


def test_a_wait_without_an_end_gives_up_its_turn_at_a_full_broker_after_255_s(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Full(Broker):
        def acquire_set(self, keys: Any, *, wait_max: Any = None, **terms: Any) -> Any:
            raise ticketing.ClientCapacityError("full")

    times, caller = iter([0, 254, 254, 255]), threading.current_thread()

    # Other threads may read this clock too.
    def monotonic() -> float:
        return next(times) if threading.current_thread() is caller else time.monotonic()

    monkeypatch.setattr("ticketing._adapting.monotonic", monotonic)
    with pytest.raises(ticketing.ClientCapacityError):
        Lock(Full.__new__(Full), "k", 60).acquire()
    assert not list(times)


def test_a_number_names_the_same_lock_as_its_text(ticketing_broker: Broker) -> None:
    for number, text in ((0, "0"), (-42, "-42"), (1.0, "1.0")):
        with Lock(ticketing_broker, number, 60, prefix="user:") as lock:
            assert lock.name is number
            assert not Lock(ticketing_broker, f"user:{text}", 60).acquire(blocking=False)
    with pytest.raises(ticketing.InvalidInputError, match="not True"):
        Lock(ticketing_broker, True, 60)


def test_a_wait_without_an_end_is_repeated_and_costs_no_time_of_the_timeout(
    ticketing_broker: Broker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(locks, "LONG_WAIT_SECONDS_MAX", 1)
    began = time.monotonic()
    assert Lock(ticketing_broker, "k", 2.5).acquire()  # It is dropped, and holds on.
    gc.collect()
    with Lock(ticketing_broker, "k", 30) as lock:
        assert time.monotonic() - began > 1
        assert lock.ticket is not None
        assert lock.ticket.valid_before > lock.ticket._grant.received_at + 29.99


@long_holds
@pytest.mark.parametrize("hold_max", [None, 600])
def test_the_timeout_frees_the_lock_and_tells_the_holder(
    ticketing_broker: Broker, caplog: pytest.LogCaptureFixture, hold_max: int | None
) -> None:
    lock, told = Lock(ticketing_broker, "k", 0.3, hold_max=hold_max), threading.Event()
    assert lock.acquire()
    assert lock.ticket is not None
    assert lock.ticket.remaining <= 0.3
    with Lock(ticketing_broker, "k", 30, blocking_timeout=PATIENCE):
        assert not lock.owned()
        lock.ticket.on_lease_end(told.set)
        assert told.wait(PATIENCE)
        entry = f"key 'k', token {lock.ticket.token}"
        with pytest.raises(LockNotOwnedError):
            lock.release()
    until(lambda: entry in caplog.text)
    assert caplog.text.count(entry) == 1


def test_a_release_error_can_be_logged(
    ticketing_broker: Broker, caplog: pytest.LogCaptureFixture
) -> None:
    with Lock(ticketing_broker, "quiet", 60, raise_on_release_error=False) as lock:
        assert lock.ticket is not None
        force_release("quiet", lock.ticket.token)
    levels = [record.levelname for record in caplog.records if "'quiet'" in record.message]
    assert levels == ["ERROR", "WARNING"]
    assert not lock.owned()


@pytest.mark.parametrize("thread_local", [True, False])
def test_other_threads_own_it_only_if_asked(ticketing_broker: Broker, thread_local: bool) -> None:
    with Lock(ticketing_broker, "k", 60, thread_local=thread_local) as lock:
        with ThreadPoolExecutor(1) as pool:
            assert pool.submit(lock.owned).result() is not thread_local


@long_holds
def test_a_long_hold_is_extended_up_to_its_bound(ticketing_broker: Broker) -> None:
    with Lock(ticketing_broker, "k", 20, lease=100, hold_max=100) as lock:
        ticket = lock.ticket
        assert ticket is not None
        first = ticket.valid_before
        assert lock.extend(30.5)
        assert ticket.valid_before == pytest.approx(first + 30.5)
        assert lock.reacquire()
        assert first < ticket.valid_before <= time.monotonic() + 20
        assert lock.extend(70, replace_ttl=True)
        assert 50 < ticket.remaining <= 70
        with pytest.raises(LockError, match="beyond its hold_max"):
            lock.extend(31)


@long_holds
def test_a_lock_without_a_timeout_outlasts_its_lease_and_learns_of_a_forced_release(
    ticketing_server: DevServer,
) -> None:
    lock, *rivals = (Lock(ticketing_server.broker(), "k", lease=3) for _ in range(3))
    assert lock.acquire()
    assert lock.ticket is not None
    assert not any(rival.acquire(blocking_timeout=2) for rival in rivals)
    assert lock.owned()
    with pytest.raises(LockError, match="no timeout"):
        lock.reacquire()
    force_release("k", lock.ticket.token)
    until(lambda: not lock.owned())
    with pytest.raises(LockNotOwnedError):
        lock.release()


@long_holds
def test_an_extension_asks_the_server(ticketing_broker: Broker) -> None:
    lock = Lock(ticketing_broker, "k", 300, lease=250)
    assert lock.acquire()
    assert lock.ticket is not None
    force_release("k", lock.ticket.token)
    with pytest.raises(LockNotOwnedError):
        lock.reacquire()


@long_holds
def test_the_first_extension_of_a_plain_lease_finds_a_forced_release(
    ticketing_broker: Broker,
) -> None:
    lock, told = Lock(ticketing_broker, "k", 200), threading.Event()
    assert lock.acquire()
    assert lock.ticket is not None
    lock.ticket.on_lease_end(told.set)
    force_release("k", lock.ticket.token)
    with pytest.raises(LockNotOwnedError):
        lock.extend(600)
    assert told.wait(PATIENCE)


@long_holds
def test_an_extension_far_beyond_the_lease_warns_once(
    ticketing_broker: Broker, caplog: pytest.LogCaptureFixture
) -> None:
    with Lock(ticketing_broker, "k", 28) as lock:  # A call that may wait gets 2 s more.
        assert lock.extend(60)
        assert lock.reacquire()
    with Lock(ticketing_broker, "k", 28, lease=100, hold_max=600) as lock:
        assert lock.extend(200)
    assert not caplog.messages
    for name in ("first", "second"):
        with Lock(ticketing_broker, name, 28) as lock:
            assert lock.extend(61)
    (warning,) = caplog.messages
    assert "'first' was extended by 61 s, but its lease stays 30 s" in warning
    assert "acquire it with a timeout" in warning


@pytest.mark.usefixtures("ticketing_server")
def test_a_loss_is_logged_even_if_the_release_fails(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            lock = AsyncLock(broker, "k", 0.2)
            assert await lock.acquire()
            time.sleep(0.2)  # noqa: ASYNC251 - The loop cannot give notice.
            broker._backend.begin_close()
            with pytest.raises(ticketing.ClosedError):
                await lock.release()

    asyncio.run(main())
    assert caplog.text.count("the lock is lost") == 1


def test_a_refused_extension_names_the_setting_and_leaves_the_lease(
    ticketing_broker: Broker,
) -> None:
    with Lock(ticketing_broker, "k", 200, blocking=False) as lock:
        assert lock.ticket is not None
        end = lock.ticket.valid_before
        for call in (functools.partial(lock.extend, 5), lock.reacquire):
            with pytest.raises(ticketing.HoldRefusedError, match="TICKETING_LONG_HOLDS"):
                call()
        assert lock.ticket.valid_before == end
        assert not Lock(ticketing_broker, "k", 200).acquire(blocking=False)
        assert lock.extend(100, replace_ttl=True)  # The lease covers that.


@long_holds
@pytest.mark.parametrize("hold_max", [None, 3600])
def test_a_closed_broker_extends_nothing(ticketing_server: DevServer, hold_max: int | None) -> None:
    broker = ticketing_server.broker()
    lock = Lock(broker, "k", 200, hold_max=hold_max)
    assert lock.acquire()
    broker.close()
    with pytest.raises(ticketing.ClosedError):
        lock.extend(600)


def test_a_block_that_outlasts_its_timeout_leaves_the_next_thread_its_lock(
    ticketing_broker: Broker,
) -> None:
    lock = Lock(ticketing_broker, "k", 0.2, thread_local=False)

    def first() -> None:
        with lock, ThreadPoolExecutor(1) as pool:
            lock.timeout = 200
            assert pool.submit(lock.acquire).result(PATIENCE)

    with pytest.raises(LockNotOwnedError):
        first()
    assert not Lock(ticketing_broker, "k", 200).acquire(blocking=False)
    lock.release()  # Outside a block, any thread may release it.


def test_what_is_not_offered_fails_by_name(ticketing_broker: Broker) -> None:
    with Lock(ticketing_broker, "k", 60) as lock:
        calls: dict[str, Any] = {
            "locked": lock.locked,
            "token=": lambda: lock.acquire(token="mine"),  # type: ignore[arg-type]
        }
        for name, call in calls.items():
            with pytest.raises(NotImplementedError, match=name):
                call()
    with pytest.raises(ticketing.HoldRefusedError):
        Lock(ticketing_broker, "k").acquire()


def test_bad_arguments_are_named(ticketing_broker: Broker) -> None:
    bad: dict[str, Any] = {"timeout": -1, "lease": 0, "hold_max": 5, "name": b"k", "broker": None}
    for name, value in bad.items():
        arguments = {"broker": ticketing_broker, "name": "k", "timeout": 10, name: value}
        with pytest.raises(ticketing.InvalidInputError, match=f"(?i){name}"):
            Lock(**arguments)


@long_holds
def test_the_asyncio_lock(ticketing_server: DevServer) -> None:
    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            lock, told = AsyncLock(broker, "k", 60, lease=3, hold_max=600), asyncio.Event()
            rival = AsyncLock(broker, "k", 60)
            assert await lock.acquire(False)
            assert await lock.extend(5)
            assert await lock.reacquire()
            assert not await rival.acquire(blocking_timeout=0.3)
            assert lock.ticket is not None
            lock.ticket.on_lease_end(told.set)
            await asyncio.to_thread(force_release, "k", lock.ticket.token)
            async with rival:
                await asyncio.wait_for(told.wait(), PATIENCE)
                assert (await lock.owned(), await rival.owned()) == (False, True)
                with pytest.raises(LockNotOwnedError):
                    await lock.extend(5)
                with pytest.raises(LockNotOwnedError):
                    await lock.release()

    asyncio.run(main())
