"""More calls of adapters than the broker's pending limit."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest

import ticketing
from support import PATIENCE, Acquire, World, settings
from ticketing import AsyncBroker, Broker, Listener
from ticketing._adapting import _waiting
from ticketing._config.settings import WholeWait, check_terms
from ticketing.jobs import run_once
from ticketing.locks import AsyncLock, Lock

CROWD = range(64)

with_server = pytest.mark.usefixtures("ticketing_server")
one_key_and_many = pytest.mark.parametrize("key_count", [1, len(CROWD)])


@with_server
@one_key_and_many
def test_each_task_asks_once(key_count: int) -> None:
    async def buy(broker: AsyncBroker, number: int) -> None:
        async with AsyncLock(broker, number % key_count, 200):
            pass

    async def main() -> None:
        async with AsyncBroker.from_env(pending_limit=4, listener=listener) as broker:
            await asyncio.gather(*(buy(broker, number) for number in CROWD))

    listener = Mock(spec=Listener)
    asyncio.run(main())
    assert (listener.acquired.call_count, listener.acquire_failed.call_count) == (len(CROWD), 0)


@with_server
@one_key_and_many
def test_each_thread_asks_once(key_count: int) -> None:
    def buy(number: int) -> None:
        with Lock(broker, number % key_count, 200):
            pass

    listener = Mock(spec=Listener)
    with Broker.from_env(pending_limit=1, listener=listener) as broker:
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(buy, CROWD))
    assert (listener.acquired.call_count, listener.acquire_failed.call_count) == (len(CROWD), 0)


@with_server
def test_each_job_asks_once() -> None:
    async def work(name: str) -> str:
        return name

    async def main() -> list[str | None]:
        async with AsyncBroker.from_env(pending_limit=2, listener=listener) as broker:
            jobs = {name: run_once(broker, name, hold_min=60)(work) for name in "abcd"}
            return await asyncio.gather(*(job(name) for name, job in jobs.items()))

    listener = Mock(spec=Listener)
    assert asyncio.run(main()) == list("abcd")
    assert listener.acquire_failed.call_count == 0


def ask(world: World, key: str, seconds: float = 60) -> Acquire:
    """Start the call of an adapter."""
    return world.acquire(key, **_waiting(seconds))


def grant(world: World, call: Acquire) -> None:
    assert call.connection is not None
    world.reply(call.connection, "A", call.request_id, 7)


@pytest.mark.parametrize("keys", ["kkkkkkkk", "abcdefgh"])
@pytest.mark.parametrize("limit", [1, 3])
def test_turns_come_in_order_and_skip_a_cancelled_call(keys: str, limit: int) -> None:
    world = World(settings(pending_limit=limit)).up()
    calls = [ask(world, key) for key in keys]
    last_place = world.acquire("other")  # One key's crowd leaves it free.
    assert isinstance(world.acquire("plain").outcome, ticketing.ClientCapacityError)
    last_place.cancel(world.now)
    calls.pop(4).cancel(world.now)
    while calls:
        world.sent()
        sent = [call for call in calls if call.was_sent]
        assert sent == calls[: min(len(sent), limit)]
        grant(world, calls.pop(0))
    pending = world.engine._acquires
    assert not any((pending.calls(), pending._counts, pending._lines, pending._unasked))


def test_a_crowd_leaves_its_holder_a_place_for_a_second_key() -> None:
    world = World(settings(pending_limit=3)).up()
    for holder in [ask(world, "k") for _ in range(8)]:
        world.sent()
        grant(world, holder)
        ask(world, "k")
        second = ask(world, "account")
        world.sent()
        assert second.was_sent
        grant(world, second)


@pytest.mark.parametrize(("wait", "turn"), [(0, 5), (0.9, 5), (7.5, 7.5), (60, 60), (900, 255)])
def test_the_wait_for_a_turn_ends(wait: float, turn: float) -> None:
    world = World(settings(pending_limit=1))
    world.acquire("other", wait_max=3600)
    call = ask(world, "k", wait)
    world.pass_time(turn - 0.01)
    assert call.outcome is None
    world.pass_time(0.02)
    assert isinstance(call.outcome, ticketing.ClientCapacityError)


@pytest.mark.parametrize(
    ("wait", "requests"), [(0, [0]), (2, [0]), (10, [7]), (10.5, [7, 1]), (300, [255, 42])]
)
def test_the_time_until_the_turn_is_part_of_the_wait(wait: float, requests: list[int]) -> None:
    world = World(settings(pending_limit=1)).up()
    first, call = ask(world, "k"), ask(world, "k", wait)
    world.one()
    world.now += 3
    grant(world, first)
    for seconds in requests:
        connection, request = world.one()
        assert request.wait == seconds
        world.now += seconds
        world.reply(connection, "T", request.request_id)
    assert isinstance(call.outcome, ticketing.TimeoutError)


def test_closing_ends_the_calls_that_wait() -> None:
    world = World(settings(pending_limit=1)).up()
    calls = [ask(world, key) for key in "aab"]
    world.engine.close(world.now)
    assert all(isinstance(call.outcome, ticketing.ClosedError) for call in calls)
    assert world.sent() == []


@with_server
def test_tasks_that_hold_a_key_get_a_second_one_before_those_that_wait_for_them() -> None:
    async def buy(broker: AsyncBroker, number: int) -> None:
        async with AsyncLock(broker, f"seat {number // 4}", 200, blocking_timeout=PATIENCE):
            await asyncio.sleep(0.02)
            async with AsyncLock(broker, f"account {number}", 200, blocking_timeout=PATIENCE):
                pass

    async def main() -> None:
        async with AsyncBroker.from_env(pending_limit=8) as broker:
            await asyncio.gather(*(buy(broker, number) for number in CROWD))
            pending = broker._backend.engine._acquires
            assert not any((pending._holders, pending._held_counts, pending._nested))

    asyncio.run(main())


def test_holders_keep_at_most_half_of_the_places_and_go_first() -> None:
    world = World(settings(pending_limit=4)).up()
    calls = [ask(world, key) for key in "abcdefjjjj"]
    for caller, call in enumerate(calls[:5], 1):
        call.caller = caller
        world.sent()
        grant(world, call)
    terms = check_terms(WholeWait(60), 30, 0, None, None)
    nested = [Acquire(world.engine, (b"j",), terms, world.now) for _ in range(3)]
    for caller, call in enumerate(nested, 1):
        call.caller = caller
        world.engine.acquire(call, world.now)
    world.sent()
    assert [call.was_sent for call in nested] == [True, True, False]
    calls[5].cancel(world.now)
    world.sent()
    assert nested[2].was_sent
    assert not calls[7].was_sent


def test_free_keys_use_the_places_of_holders_except_one() -> None:
    world = World(settings(pending_limit=8)).up()
    for _ in range(5):
        ask(world, "busy")
    calls = [ask(world, key) for key in "abcdefgh"]
    for caller, call in enumerate(calls, 1):
        call.caller = caller
        world.sent()
        assert call.was_sent
        grant(world, call)
        assert world.engine._acquires.room >= 1


@pytest.mark.parametrize("key", ["busy", "free"])
def test_tries_pass_a_crowd(key: str) -> None:
    world = World(settings(pending_limit=4)).up()
    for _ in CROWD:
        ask(world, "busy")
    for call in [ask(world, key, 0) for _ in range(3)]:
        world.sent()
        assert call.connection is not None
        world.reply(call.connection, "T", call.request_id)
        assert isinstance(call.outcome, ticketing.TimeoutError)


def test_a_holder_from_before_the_crowd_gets_a_second_key() -> None:
    world = World(settings(pending_limit=4)).up()
    holder = ask(world, "k")
    world.sent()
    grant(world, holder)
    for _ in CROWD:
        ask(world, "k")
    second = ask(world, "account")
    world.sent()
    assert second.was_sent


@pytest.mark.parametrize("limit", [1, 2, 3])
@pytest.mark.parametrize("is_late", [False, True])
def test_an_idle_broker_asks_for_a_key_that_its_holder_may_never_release(
    limit: int, is_late: bool
) -> None:
    world = World(settings(pending_limit=limit)).up()
    holder, *others, waiter = [ask(world, "k") for _ in range(5)]
    holder.caller = 1
    world.sent()
    grant(world, holder)
    for call in others:
        call.cancel(world.now)
    if is_late:
        waiter.cancel(world.now)
        waiter = ask(world, "k")
    world.sent()
    assert waiter.was_sent


@with_server
@pytest.mark.parametrize("pays_in_child_tasks", [True, False])
@pytest.mark.parametrize("orders_per_seat", [2, 6])
def test_a_batch_under_a_lock_takes_nested_locks(
    pays_in_child_tasks: bool, orders_per_seat: int
) -> None:
    def lock(broker: AsyncBroker, name: str) -> AsyncLock:
        return AsyncLock(broker, name, 200, blocking_timeout=PATIENCE)

    async def pay(broker: AsyncBroker, account: str) -> None:
        async with lock(broker, account):
            pass

    async def buy(broker: AsyncBroker, number: int) -> int:
        async with lock(broker, f"seat {number // orders_per_seat}"):
            await asyncio.sleep(0.02)
            if pays_in_child_tasks:
                await asyncio.gather(pay(broker, f"buyer {number}"), pay(broker, "seller"))
            else:
                await pay(broker, f"buyer {number}")
        return number

    async def main() -> list[int]:
        async with AsyncBroker.from_env(pending_limit=16) as broker, lock(broker, "batch"):
            return await asyncio.gather(*(buy(broker, number) for number in CROWD))

    assert asyncio.run(main()) == list(CROWD)


def test_early_holders_of_many_keys_get_second_keys_from_any_task() -> None:
    world = World(settings(pending_limit=4)).up()
    for caller, seat in enumerate("abcdef", 1):
        holder = ask(world, seat)
        holder.caller = caller
        world.sent()
        grant(world, holder)
    for seat in "abcdef":
        ask(world, seat)
    for second in [ask(world, account) for account in "uvwxyz"]:
        world.sent()
        assert second.was_sent
        grant(world, second)


def test_two_callers_take_turns_beside_a_crowd_and_a_long_job() -> None:
    world = World(settings(pending_limit=4)).up()
    crowd = [ask(world, "busy") for _ in CROWD]
    world.sent()
    grant(world, crowd[0])
    for caller, key in enumerate(["job", "account"], 1):
        holder = ask(world, key)
        holder.caller = caller
        world.sent()
        grant(world, holder)
    second = ask(world, "account")
    world.engine.release((b"account",), 7, world.now, world.now)
    world.sent()
    assert second.was_sent


@pytest.mark.parametrize("limit", [1, 2, 4])
def test_repeated_tries_do_not_starve_a_waiting_call(limit: int) -> None:
    world = World(settings(pending_limit=limit)).up()
    tries = [ask(world, "busy", 0) for _ in range(8)]
    waiter = ask(world, "free")
    for _ in CROWD:
        world.sent()
        if waiter.was_sent:
            break
        call = tries.pop(0)
        assert call.connection is not None
        world.reply(call.connection, "T", call.request_id)
        tries.append(ask(world, "busy", 0))
    assert waiter.was_sent


@with_server
def test_early_holders_share_an_item_and_take_their_accounts_under_it() -> None:
    def lock(broker: AsyncBroker, name: str) -> AsyncLock:
        return AsyncLock(broker, name, 200, blocking_timeout=PATIENCE)

    async def buy(broker: AsyncBroker, number: int) -> int:
        async with lock(broker, f"order {number}"):
            has_order.release()
            await sale_begins.wait()
            async with lock(broker, "item"), lock(broker, f"account {number}"):
                return number

    async def main() -> list[int]:
        async with AsyncBroker.from_env(pending_limit=16) as broker:
            buyers = []
            for number in CROWD:
                buyers.append(asyncio.create_task(buy(broker, number)))
                await asyncio.wait_for(has_order.acquire(), PATIENCE)

            sale_begins.set()
            served = await asyncio.gather(*buyers)

            pending = broker._backend.engine._acquires
            assert not any((pending._holders, pending._held_counts, pending._early_keys))
            return served

    has_order = asyncio.Semaphore(0)
    sale_begins = asyncio.Event()
    assert asyncio.run(main()) == list(CROWD)


def test_a_free_key_is_served_beside_a_crowd_of_early_holders() -> None:
    world = World(settings(pending_limit=4)).up()
    callers = range(1, 9)
    for caller in callers:
        holder = ask(world, f"order-{caller}")
        holder.caller = caller
        world.sent()
        grant(world, holder)

    terms = check_terms(WholeWait(60), 30, 0, None, None)
    for caller in callers:
        call = Acquire(world.engine, (b"busy",), terms, world.now)
        call.caller = caller
        world.engine.acquire(call, world.now)

    free = ask(world, "free")
    world.sent()
    assert free.was_sent
