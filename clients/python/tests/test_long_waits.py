"""Long waits, mostly on virtual time. BEHAVIOUR.md, "Long waits"."""

import asyncio
import math
from typing import Any

import pytest

import ticketing
from support import Acquire, Request, World, hello
from ticketing import AsyncBroker, Broker
from ticketing._config.settings import check_terms
from ticketing._core.connection import Phase
from ticketing._core.lease import Grant

WEEK = 7 * 86_400


def outage(wait_max: int) -> tuple[World, Acquire, Request]:
    """Return a long wait whose request was lost with all connections."""
    world = World().up()
    call = world.acquire("k", wait_max=wait_max)
    _, request = world.one()
    for connection in world.connections:
        world.cut(connection)
    return world, call, request


def dial(world: World) -> None:
    while world.connections[0].phase is not Phase.CONNECTING:
        world.pass_time(0.125)


def withdrawal_after_the_outage(world: World, lost: Request) -> Request:
    connection = world.connections[0]
    nonce = world.nonces[connection]
    dial(world)
    _, withdrawal = world.up(connection).one()
    assert withdrawal.withdraws(lost, nonce)
    return withdrawal


def test_every_form_takes_wait_max_without_a_wait(ticketing_broker: Broker) -> None:
    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            assert await (await broker.acquire("a", wait_max=WEEK, lease=30)).release()
            assert await (await broker.acquire_set(["a", "b"], wait_max=WEEK, lease=30)).release()

    asyncio.run(main())
    assert ticketing_broker.acquire("a", wait_max=WEEK, lease=30).release()
    assert ticketing_broker.acquire_set(["a", "b"], wait_max=WEEK, lease=30).release()


@pytest.mark.parametrize(
    ("wait", "wait_max"),
    [(None, None), (256, None), (256, 300), (5, -1), (5, WEEK + 0.1), (5, math.nan), (5, "300")],
)
def test_a_bad_wait_names_wait_max(wait: Any, wait_max: Any) -> None:
    with pytest.raises(ticketing.InvalidInputError, match="wait_max"):
        check_terms(wait, 30, 0, None, wait_max)


def test_the_rounds_of_a_week_keep_one_place() -> None:
    world = World().up()
    call = world.acquire("k", wait_max=WEEK)
    waits = []
    while call.outcome is None:
        connection, request = world.one()
        waits.append(request.wait)
        world.now += request.wait
        world.reply(connection, "T", request.request_id)
    assert isinstance(call.outcome, ticketing.TimeoutError)
    assert waits == [255] * (WEEK // 255) + [WEEK % 255]
    assert [hint.token for _, hint in world.hints] == [1000 * 10**6] * (len(waits) - 1)


def test_it_outlasts_an_outage_of_many_rounds() -> None:
    world, call, lost = outage(WEEK)
    world.pass_time(700)
    world.reply(world.connections[0], "R", withdrawal_after_the_outage(world, lost).request_id)
    connection, request = world.one()
    world.reply(connection, "A", request.request_id, 7)
    assert isinstance(call.outcome, Grant)
    assert call.outcome.valid_before() == world.now + 30


@pytest.mark.parametrize("is_cancelled", [True, False])
def test_the_withdrawal_goes_on_in_the_background_after_a_long_outage(is_cancelled: bool) -> None:
    world, call, lost = outage(WEEK if is_cancelled else 695)
    world.pass_time(700)
    call.cancel(world.now)
    expected = ticketing.CancelledError if is_cancelled else ticketing.IndeterminateError
    assert isinstance(call.outcome, expected)
    world.pass_time(5)
    assert not world.engine._withdrawals.are_pending
    world.pass_time(580)
    withdrawal_after_the_outage(world, lost)
    world.cut(world.connections[0])
    world.pass_time(15)
    dial(world)
    assert world.up(world.connections[0]).sent() == []


def test_a_token_that_is_refused_late_ends_the_wait() -> None:
    world, sent, _ = outage(WEEK)
    unsent = world.acquire("k", wait_max=WEEK)
    world.pass_time(300)
    dial(world)
    connection = world.connections[0]
    connection.connected(connection.epoch, world.now)
    world.feed(connection, hello() + b"\0")
    world.pass_time(5)
    assert isinstance(sent.outcome, ticketing.IndeterminateError)
    assert isinstance(unsent.outcome, ticketing.UnauthorizedError)
    assert set(world.engine.timers.owners()) == {*world.connections, sent._withdrawal}
