"""Runs the cancellation of docs/src/busy-key.md on PostgreSQL. busy_key.py calls `check`.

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
from uuid import UUID, uuid4

import asyncpg
import sale
from busy_key_shop import Shop
from controls import Control
from fastapi import HTTPException
from servers import PATIENCE_SECONDS

SEAT_COUNT = 2
WRONG_SEATS = "seats were lost or duplicated"
WRONG_PAYMENTS = "the payments do not match the orders"


class Show:
    """One show, a payment provider, and the page's routes."""

    def __init__(self, shop: Shop, pool: asyncpg.Pool, source: str) -> None:
        self.id = shop.add_show(SEAT_COUNT)
        self.tokens = itertools.count(1)
        self.paid: set[UUID] = set()
        self.blocked: set[UUID] = set()
        self.page: dict[str, Any] = {}
        exec(source, self.page)
        self.page.update(
            app=SimpleNamespace(state=SimpleNamespace(pool=pool, broker=self)),
            block_payment=self.block_payment,
            is_unpaid=lambda order: order not in self.paid,
            WORK_SECONDS=PATIENCE_SECONDS,
            ANSWER_SECONDS=PATIENCE_SECONDS,
        )

    @contextlib.asynccontextmanager
    async def acquire(self, key: str, **times: int) -> AsyncIterator[SimpleNamespace]:
        yield SimpleNamespace(token=next(self.tokens))

    async def block_payment(self, show: int, order: UUID) -> bool:
        self.blocked.add(order)
        return order not in self.paid

    def pay(self, order: UUID) -> None:
        if order not in self.blocked:
            self.paid.add(order)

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

    async def pause(self, request: Coroutine[None, None, int]) -> Callable[[], Awaitable[int]]:
        """Run a request to the end of its claim. Return a function that runs the rest."""

        async def claim_and_wait(*arguments: object) -> object:
            self.page["claim"] = claim
            free = await claim(*arguments)
            claimed.set()
            await resumed.wait()
            return free

        async def resume() -> int:
            resumed.set()
            return await task

        claimed, resumed = asyncio.Event(), asyncio.Event()
        claim, self.page["claim"] = self.page["claim"], claim_and_wait
        task = asyncio.create_task(request)
        await asyncio.wait_for(claimed.wait(), PATIENCE_SECONDS)
        return resume


async def a_repeated_cancellation(show: Show, order: UUID) -> None:
    assert [await show.cancel(order), await show.cancel(order)] == [200, 200]


async def a_repeated_order(show: Show, order: UUID) -> None:
    assert await show.cancel(order) == 200
    assert await show.buy(order) == 410, "the order came back"


async def a_payment_before_the_cancellation(show: Show, order: UUID) -> None:
    show.pay(order)
    assert await show.cancel(order) == 409, "a paid order was cancelled"


async def a_payment_after_the_cancellation(show: Show, order: UUID) -> None:
    assert await show.cancel(order) == 200
    show.pay(order)


async def a_late_cancellation(show: Show, order: UUID) -> None:
    other = uuid4()
    finish_cancellation = await show.pause(show.cancel(order))
    finish_sale = await show.pause(show.buy(other))
    status = await finish_cancellation()
    assert await finish_sale() == 200
    show.pay(other)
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
        Control("await block_payment(show, order)", "is_unpaid(order)", WRONG_PAYMENTS)
    ],
    a_late_cancellation: [
        Control("stock.fence = $2", "stock.fence >= $2", WRONG_SEATS),
        Control("IN (SELECT show FROM freed)", "= $1", WRONG_SEATS),
        Control('if not found["cancelled"]', "if False", WRONG_PAYMENTS),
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
