"""Tests the handler and the schema of docs/src/busy-key.md. Run it with .ci/checks/busy-key.sh."""

import asyncio
import os
import signal
from collections.abc import Awaitable, Callable
from concurrent.futures import as_completed
from contextlib import ExitStack
from itertools import islice
from unittest import mock
from uuid import uuid4

import asyncpg
import busy_key_cancellation
import sale
from busy_key_shop import Shop, open_shop
from fastapi import HTTPException
from servers import PATIENCE_SECONDS, eventually
from ticketing import AsyncBroker


def a_crowd_that_clicks_twice_buys_each_seat_once(shop: Shop) -> None:
    show = shop.add_show(21)
    attempts = [
        (order, shop.threads.submit(worker.insist, show, order, 2))
        for order in [uuid4() for _ in range(15)]
        for worker in shop.workers
    ]
    answers = [(order, attempt.result()) for order, attempt in attempts]
    sold = shop.audit(show)
    assert len(sold) == 10, sold
    for order, answer in answers:
        assert answer == ((200, sold[order]) if order in sold else (409, "sold out")), answer


def a_retry_finds_the_last_order_that_commits_during_its_claim(shop: Shop) -> None:
    def check_blocked() -> None:
        assert shop.database.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchone()

    _, patient = shop.workers
    show, order = shop.add_show(1), uuid4()
    with shop.database.transaction():
        shop.database.execute("UPDATE stock SET free = '{}' WHERE show = %s", (show,))
        shop.database.execute("INSERT INTO orders VALUES (%s, %s, '{0}')", (show, order))
        retry = shop.threads.submit(patient.insist, show, order)
        eventually(check_blocked)
    assert retry.result() == (200, [0]), retry.result()


def a_frozen_holder_is_overtaken_and_refused(shop: Shop) -> None:
    # No timeout stops the patient worker, so only the token can.
    plain, patient = shop.workers
    show, order = shop.add_show(1), uuid4()
    with patient.freezing():
        late = shop.threads.submit(patient.insist, show, uuid4())
    assert plain.insist(show, order) == (200, [0])
    patient.thaw()
    assert late.result() == (409, "sold out"), late.result()
    assert shop.audit(show) == {order: [0]}


def a_full_key_leaves_room_for_other_keys(shop: Shop) -> None:
    # The waiters outnumber the pool's connections, so they would use it up if they held any.
    _, patient = shop.workers
    count = sale.BUYERS_MAX + 3
    show = shop.add_show(count)
    with shop.broker.acquire(f"show/{show}", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS):
        attempts = [shop.threads.submit(patient.buy, show, uuid4()) for _ in range(count)]
        for refused in islice(as_completed(attempts), 3):
            assert refused.result() == (503, "queue full"), refused.result()
        assert patient.insist(shop.add_show(1), uuid4()) == (200, [0])
    assert [attempt.result().body for attempt in attempts].count("queue full") == 3
    assert patient.insist(show, uuid4()).status == 200
    shop.audit(show)


def a_write_that_hangs_has_an_unknown_outcome(shop: Shop) -> None:
    def check_unknown() -> None:
        assert plain.buy(show, order) == (504, "outcome unknown")

    plain, _ = shop.workers
    show, order = shop.add_show(2), uuid4()
    with shop.database.transaction():
        shop.database.execute("LOCK orders IN SHARE MODE")
        eventually(check_unknown)
    assert plain.insist(show, order) == (200, [0])
    assert shop.audit(show) == {order: [0]}


def connections_that_hang_are_replaced(shop: Shop) -> None:
    def idle_backends() -> list[int]:
        # A backend that is stopped in the middle of a statement could block the others.
        query = "SELECT pid, state FROM pg_stat_activity WHERE application_name = 'worker-0'"
        states = dict(shop.database.execute(query).fetchall())
        assert set(states.values()) == {"idle"}, states
        return list(states)

    plain, _ = shop.workers
    show = shop.add_show(1)
    with ExitStack() as stopped:
        for backend in eventually(idle_backends):
            os.kill(backend, signal.SIGSTOP)
            stopped.callback(os.kill, backend, signal.SIGCONT)
        assert plain.insist(show, uuid4()) == (200, [0])


def the_planner_holds_no_connection(shop: Shop) -> None:
    async def choose_seats(free: list[int], count: int) -> list[int]:
        pool = sale.app.state.pool
        assert pool.get_idle_size() == pool.get_size(), "slow planners would use up the pool"
        return free[:count]

    async def buy() -> None:
        async with asyncpg.create_pool(shop.database_url, min_size=1, max_size=1) as pool:
            broker = mock.MagicMock()
            broker.acquire.return_value.__aenter__.return_value.token = 1
            sale.app.state.pool, sale.app.state.broker = pool, broker
            assert await sale.buy(shop.add_show(1), uuid4(), 1) == [0]

    with mock.patch.multiple(
        sale,
        choose_seats=choose_seats,
        WORK_SECONDS=PATIENCE_SECONDS,
        ANSWER_SECONDS=PATIENCE_SECONDS,
    ):
        asyncio.run(buy())


def a_busy_second_lock_does_not_look_like_work_that_never_began(shop: Shop) -> None:
    async def attempt(broker: AsyncBroker, show: int) -> int:
        try:
            async with sale.lock_show(show):
                begun.append(show)
                await broker.acquire("show/0", wait=0, lease=PATIENCE_SECONDS)
        except HTTPException as error:
            return error.status_code
        return 200

    async def buy() -> None:
        async with (
            AsyncBroker.from_url(shop.lock_url) as broker,
            broker.acquire("show/0", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS),
        ):
            sale.app.state.broker = broker
            assert await attempt(broker, 0) == 503
            assert await attempt(broker, free_show) == 504

    begun: list[int] = []
    free_show = shop.add_show(1)
    with mock.patch.multiple(sale, WAIT_SECONDS=0, ANSWER_SECONDS=PATIENCE_SECONDS):
        asyncio.run(buy())
    assert begun == [free_show], begun


def an_order_that_outlasts_its_lease_is_reported_if_it_was_saved(shop: Shop) -> None:
    async def buy_slowly(show: int, meanwhile: Callable[[], Awaitable[object]]) -> object:
        async def choose_seats(free: list[int], count: int) -> list[int]:
            broker: AsyncBroker = sale.app.state.broker
            async with broker.acquire(f"show/{show}", wait=PATIENCE_SECONDS, lease=30):
                pass
            await meanwhile()
            return free[:count]

        with mock.patch.object(sale, "choose_seats", choose_seats):
            try:
                return await sale.buy(show, order, 1)
            except HTTPException as error:
                return error.status_code

    async def rival_buys() -> None:
        assert await asyncio.to_thread(patient.insist, contested, rival) == (200, [0])

    async def buy() -> None:
        async with (
            asyncpg.create_pool(shop.database_url, min_size=1, max_size=1) as sale.app.state.pool,
            AsyncBroker.from_url(shop.lock_url) as sale.app.state.broker,
        ):
            assert await buy_slowly(quiet, mock.AsyncMock()) == [0], "the buyer is not told"
            assert await buy_slowly(contested, rival_buys) == 503

    _, patient = shop.workers
    quiet, contested = shop.add_show(1), shop.add_show(1)
    order, rival = uuid4(), uuid4()
    with mock.patch.multiple(
        sale, LEASE_SECONDS=2, WORK_SECONDS=PATIENCE_SECONDS, ANSWER_SECONDS=PATIENCE_SECONDS
    ):
        asyncio.run(buy())
    assert shop.audit(quiet) == {order: [0]}
    assert shop.audit(contested) == {rival: [0]}


def concurrent_cancellations_free_the_seats_once(shop: Shop) -> None:
    plain, _ = shop.workers
    show, other_show, order = shop.add_show(2), shop.add_show(1), uuid4()
    assert plain.cancel(show, uuid4()) == (404, "no such order")
    assert plain.insist(other_show, order) == (200, [0])
    assert plain.insist(show, order, 2) == (200, [0, 1])
    answers = shop.threads.map(lambda worker: worker.cancel(show, order), shop.workers * 2)
    assert set(answers) == {(200, None)}
    assert plain.insist(show, order, 2) == (410, "order cancelled")
    assert shop.audit(show) == {}
    assert shop.audit(other_show) == {order: [0]}


def other_failures_do_not_look_like_a_sell_out(shop: Shop) -> None:
    def check_refused() -> None:
        assert plain.buy(show, uuid4()) == (503, "fencing token refused")

    plain, _ = shop.workers
    show = shop.add_show(0)
    assert plain.insist(show + 1, uuid4()).status == 404
    assert plain.buy(2**31, uuid4()).status == 422
    assert plain.buy(show, uuid4(), -1).status == 422
    shop.database.execute("UPDATE stock SET fence = %s WHERE show = %s", (2**63 - 1, show))
    eventually(check_refused)


with open_shop(["plain", "patient"]) as opened:
    for test in (
        the_planner_holds_no_connection,
        a_crowd_that_clicks_twice_buys_each_seat_once,
        a_retry_finds_the_last_order_that_commits_during_its_claim,
        a_frozen_holder_is_overtaken_and_refused,
        a_full_key_leaves_room_for_other_keys,
        a_write_that_hangs_has_an_unknown_outcome,
        connections_that_hang_are_replaced,
        a_busy_second_lock_does_not_look_like_work_that_never_began,
        an_order_that_outlasts_its_lease_is_reported_if_it_was_saved,
        concurrent_cancellations_free_the_seats_once,
        other_failures_do_not_look_like_a_sell_out,
    ):
        test(opened)
        print("busy key:", test.__name__.replace("_", " "), flush=True)
    asyncio.run(busy_key_cancellation.check(opened))
