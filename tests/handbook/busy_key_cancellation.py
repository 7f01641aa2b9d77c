"""Runs the payment and cancellation of docs/src/busy-key.md on PostgreSQL, for busy_key.py.

Each scenario runs with the page's code, and then with one guard removed at a time. Every lock is
granted at once, as if the previous holder's lease had expired, so only the tokens protect the sale.
"""

import asyncio
import contextlib
import itertools
import pathlib
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from types import SimpleNamespace
from typing import Any
from unittest import mock
from uuid import UUID, uuid4

import asyncpg
import sale
from busy_key_shop import Shop
from controls import Control
from fastapi import HTTPException
from servers import PATIENCE_SECONDS, eventually

SEAT_COUNT = 2
WRONG_SEATS = "seats were lost or duplicated"
WRONG_PAYMENTS = "the payments do not match the orders"

Request = Coroutine[None, None, int]


class Show:
    """One show, the page's routes, and a provider that forgets idempotency keys at once."""

    def __init__(self, shop: Shop, pool: asyncpg.Pool, source: str) -> None:
        self.database = shop.database
        self.id = shop.add_show(SEAT_COUNT)
        self.tokens = itertools.count(1)
        self.paid: set[UUID] = set()
        self.payments: dict[str, str] = {}
        self.page: dict[str, Any] = {}
        exec(source, self.page)
        self.page.update(
            app=SimpleNamespace(state=SimpleNamespace(pool=pool, broker=self)),
            create_payment=self.create_payment,
            cancel_payment=self.cancel_payment,
            WORK_SECONDS=PATIENCE_SECONDS,
            ANSWER_SECONDS=PATIENCE_SECONDS,
        )

    @contextlib.asynccontextmanager
    async def acquire(self, key: str, **times: int) -> AsyncIterator[SimpleNamespace]:
        yield SimpleNamespace(token=next(self.tokens))

    async def create_payment(self, seats: list[int], idempotency_key: str) -> str:
        payment = f"payment {len(self.payments) + 1}"
        self.payments[payment] = "pending"
        return payment

    async def cancel_payment(self, payment: str) -> bool:
        if self.payments[payment] == "pending":
            self.payments[payment] = "cancelled"
        return self.payments[payment] in ("cancelled", "failed")

    def approve(self, order: UUID, payment: str) -> None:
        assert payment in self.payments, "the buyer got an unknown payment"
        if self.payments[payment] == "pending":
            assert order not in self.paid, "the buyer paid twice"
            self.payments[payment] = "paid"
            self.paid.add(order)

    async def start_payment(self, order: UUID) -> str:
        return str(await self.page["start_payment"](self.id, order))

    async def pay(self, order: UUID) -> int:
        try:
            self.approve(order, await self.start_payment(order))
        except HTTPException as error:
            return error.status_code
        return 200

    async def call(self, route: str, *arguments: object) -> int:
        try:
            await self.page[route](self.id, *arguments)
        except HTTPException as error:
            return error.status_code
        return 200

    async def buy(self, order: UUID) -> int:
        return await self.call("buy", order, 1)

    async def cancel(self, order: UUID) -> int:
        return await self.call("cancel", order)

    async def pause(self, request: Request, after: str = "claim") -> Callable[[], Awaitable[int]]:
        """Run a request to the end of the function `after`. Return one that runs the rest."""

        async def step_and_wait(*arguments: object) -> object:
            self.page[after] = step
            try:
                return await step(*arguments)
            finally:
                paused.set()
                await resumed.wait()

        async def resume() -> int:
            resumed.set()
            return await task

        paused, resumed = asyncio.Event(), asyncio.Event()
        step, self.page[after] = self.page[after], step_and_wait
        task = asyncio.create_task(request)
        await asyncio.wait_for(paused.wait(), PATIENCE_SECONDS)
        return resume

    async def race(self, *requests: Request) -> list[int]:
        """Queue the requests at the order's row in PostgreSQL, and let them go together."""

        def check_blocked() -> None:
            blocked = self.database.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchall()
            assert len(blocked) == len(tasks)

        tasks: list[asyncio.Task[int]] = []
        with self.database.transaction():
            self.database.execute("SELECT 1 FROM orders WHERE show = %s FOR UPDATE", (self.id,))
            for request in requests:
                tasks.append(asyncio.create_task(request))
                await asyncio.to_thread(eventually, check_blocked)

        await asyncio.wait(tasks)
        return [task.result() for task in tasks]


async def a_repeated_cancellation(show: Show, order: UUID) -> None:
    assert [await show.cancel(order), await show.cancel(order)] == [200, 200]


async def a_repeated_order(show: Show, order: UUID) -> None:
    assert await show.cancel(order) == 200
    assert await show.buy(order) == 410, "the order came back"


async def a_payment_before_the_cancellation(show: Show, order: UUID) -> None:
    await show.pay(order)
    assert await show.cancel(order) == 409, "a paid order was cancelled"


async def a_payment_after_the_cancellation(show: Show, order: UUID) -> None:
    payment = await show.start_payment(order)
    assert await show.cancel(order) == 200
    show.approve(order, payment)
    assert await show.pay(order) == 410, "a cancelled payment was offered"
    assert await show.cancel(order) == 200


async def a_cancellation_while_the_payment_is_created(show: Show, order: UUID) -> None:
    finish_payment = await show.pause(show.pay(order), after="create_payment")
    assert await show.cancel(order) == 200
    assert await finish_payment() == 410, WRONG_PAYMENTS


async def a_cancellation_that_wins_the_row(show: Show, order: UUID) -> None:
    assert await show.race(show.cancel(order), show.pay(order)) == [200, 410], WRONG_PAYMENTS


async def a_payment_that_wins_the_row(show: Show, order: UUID) -> None:
    await show.race(show.call("start_payment", order), show.cancel(order))
    assert list(show.payments.values()) == ["cancelled"], WRONG_PAYMENTS


async def two_payments_at_once(show: Show, order: UUID) -> None:
    assert await show.race(show.pay(order), show.pay(order)) == [200, 200]


async def a_payment_that_fails_permanently(show: Show, order: UUID) -> None:
    payment = await show.start_payment(order)
    show.payments[payment] = "failed"
    assert await show.start_payment(order) == payment

    assert await show.cancel(order) == 200

    new_order = uuid4()
    assert await show.call("buy", new_order, SEAT_COUNT) == 200, "the seats stayed reserved"
    assert await show.pay(new_order) == 200


async def a_provider_that_does_not_answer(show: Show, order: UUID) -> None:
    payment = await show.start_payment(order)
    silent = mock.AsyncMock(side_effect=TimeoutError)
    with mock.patch.dict(show.page, cancel_payment=silent), contextlib.suppress(TimeoutError):
        await show.cancel(order)
    show.approve(order, payment)
    assert await show.cancel(order) == 409


async def a_database_that_does_not_answer(show: Show, order: UUID) -> None:
    with show.database.transaction(), mock.patch.dict(show.page, WORK_SECONDS=sale.WORK_SECONDS):
        show.database.execute("LOCK orders IN SHARE MODE")
        cancellation = asyncio.create_task(show.cancel(order))
        await asyncio.wait([cancellation], timeout=PATIENCE_SECONDS)
        assert isinstance(cancellation.exception(), TimeoutError)
    assert await show.buy(order) == 200, "the seats did not stay reserved"
    assert await show.cancel(order) == 200


async def a_cancellation_before_the_order(show: Show, order: UUID) -> None:
    await show.pay(order)
    late = uuid4()
    assert await show.pay(late) == 404
    finish_cancellation = await show.pause(show.cancel(late), after="block_payment")
    assert [await show.buy(late), await show.pay(late)] == [200, 200]
    assert await finish_cancellation() == 404, WRONG_PAYMENTS


async def a_late_cancellation(show: Show, order: UUID) -> None:
    other = uuid4()
    finish_cancellation = await show.pause(show.cancel(order))
    finish_sale = await show.pause(show.buy(other))
    status = await finish_cancellation()
    assert await finish_sale() == 200
    await show.pay(other)
    if status == 503:
        assert await show.cancel(order) == 200


async def a_late_sale(show: Show, order: UUID) -> None:
    finish_sale = await show.pause(show.buy(uuid4()))
    assert await show.cancel(order) == 200
    await finish_sale()


Scenario = Callable[[Show, UUID], Awaitable[None]]
SCENARIOS: dict[Scenario, list[Control]] = {
    a_repeated_cancellation: [Control("AND NOT orders.cancelled", "", WRONG_SEATS)],
    a_repeated_order: [Control('if found["cancelled"]', "if False", "came back")],
    a_payment_before_the_cancellation: [
        Control('raise HTTPException(409, "already paid")', "pass", "a paid order")
    ],
    a_payment_after_the_cancellation: [
        Control("await cancel_payment(payment)", "True", WRONG_PAYMENTS),
        Control('if not found["cancelled"]', "if True", "was offered"),
    ],
    a_cancellation_while_the_payment_is_created: [
        Control("await block_payment(show, order)", "True", WRONG_PAYMENTS),
        Control("if payment != BLOCKED", "if True", "an unknown payment"),
    ],
    a_cancellation_that_wins_the_row: [Control("coalesce(payment, $3)", "$3", WRONG_PAYMENTS)],
    a_payment_that_wins_the_row: [Control("coalesce(payment, $3)", "$3", WRONG_PAYMENTS)],
    two_payments_at_once: [Control("return payment\n", "return created\n", "paid twice")],
    a_payment_that_fails_permanently: [Control("free || orders.seats", "free", "stayed reserved")],
    a_provider_that_does_not_answer: [],
    a_database_that_does_not_answer: [],
    a_cancellation_before_the_order: [
        Control("if stored is None:", "if stored is None:\n        return payment", WRONG_PAYMENTS)
    ],
    a_late_cancellation: [
        Control("stock.fence = $2", "stock.fence >= $2", WRONG_SEATS),
        Control("IN (SELECT show FROM freed)", "= $1", WRONG_SEATS),
        Control('if not (found and found["cancelled"])', "if False", WRONG_PAYMENTS),
    ],
    a_late_sale: [Control("AND fence = $2", "AND fence >= $2", WRONG_SEATS)],
}


async def check(shop: Shop) -> None:
    async def play(scenario: Scenario, source: str) -> None:
        show, order = Show(shop, pool, source), uuid4()
        assert await show.buy(order) == 200
        await scenario(show, order)
        assert shop.audit(show.id).keys() == show.paid, WRONG_PAYMENTS

    source = await asyncio.to_thread(pathlib.Path(sale.__file__).read_text)
    async with asyncpg.create_pool(shop.database_url, min_size=2, max_size=2) as pool:
        for scenario, controls in SCENARIOS.items():
            await play(scenario, source)
            for control in controls:
                with control.breaking(source) as broken:
                    await play(scenario, broken)
            print("cancellation:", scenario.__name__.replace("_", " "), flush=True)
