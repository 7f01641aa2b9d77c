"""Tests of withdrawals, on virtual time. BEHAVIOUR.md, "Withdrawal"."""

import pytest

import ticketing
from support import Acquire, Request, World, settings
from ticketing._core.lease import Grant


def single(**changes: object) -> World:
    return World(settings(**changes)).up()


def test_a_cancelled_acquire_is_withdrawn_once_over_its_own_connection() -> None:
    world = single(pending_limit=1)
    call = world.acquire("k")
    connection, acquire = world.one()
    call.cancel(world.now)
    assert isinstance(call.outcome, ticketing.CancelledError)
    assert not world.engine._acquires.calls()
    over, request = world.withdrawal(connection, acquire)
    assert over is connection
    world.reply(connection, "T", acquire.request_id)
    world.reply(connection, "R", request.request_id)
    world.pass_time(20)
    assert world.sent() == []
    assert world.disconnects == []


def test_a_grant_that_races_with_the_withdrawal_is_released() -> None:
    world = single()
    call = world.acquire("k")
    connection, acquire = world.one()
    call.cancel(world.now)
    world.reply(connection, "A", acquire.request_id, 77)
    withdrawal, release = sorted((request for _, request in world.sent()), key=lambda r: r.token)
    assert withdrawal.token == acquire.request_id
    assert (release.op, release.token, release.keys) == ("R", 77, (b"k",))


def test_a_cancelled_acquire_makes_room_even_if_its_withdrawal_is_refused() -> None:
    world = single(pending_limit=1)
    world.cut(world.connections[1])
    world.refuse_withdrawal(world.connections[0])
    call = world.acquire("k")
    world.one()
    call.cancel(world.now)
    assert world.acquire("k").outcome is None


@pytest.mark.parametrize("leadership_is_lost", [False, True])
def test_a_lost_acquire_is_withdrawn_and_sent_again(leadership_is_lost: bool) -> None:
    world = single()
    call = world.acquire("k", wait=10)
    connection, acquire = world.one()
    world.pass_time(2.5)
    if leadership_is_lost:
        world.reply(connection, "I", acquire.request_id)
        assert world.disconnects == [connection]
    else:
        world.cut(connection)
    over, request = world.withdrawal(connection, acquire)
    assert over is not connection
    world.reply(over, "R", request.request_id)
    over, again = world.one()
    assert (again.op, again.keys, again.wait) == ("A", (b"k",), 8)
    world.reply(over, "A", again.request_id, 5)
    assert isinstance(call.outcome, Grant)


def test_a_lost_acquire_times_out_if_it_is_withdrawn_after_its_wait() -> None:
    world = single()
    call = world.acquire("k", wait=1)
    connection, acquire = world.one()
    world.cut(connection)
    over, request = world.withdrawal(connection, acquire)
    world.pass_time(1)
    assert call.outcome is None
    world.reply(over, "R", request.request_id)
    assert isinstance(call.outcome, ticketing.TimeoutError)


@pytest.mark.parametrize(("op", "value"), [("N", 0), ("E", 1)])
def test_a_lost_acquire_is_indeterminate_if_its_withdrawal_fails(op: str, value: int) -> None:
    world = single()
    call = world.acquire("k")
    connection, acquire = world.one()
    world.cut(connection)
    over, request = world.withdrawal(connection, acquire)
    world.reply(over, op, request.request_id, value)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    world.pass_time(20)
    assert world.sent() == []


def test_a_lost_acquire_is_indeterminate_without_an_answer_within_the_grace() -> None:
    world = single()
    call = world.acquire("k", wait=2)
    world.one()
    for connection in world.connections:
        world.cut(connection)
    world.pass_time(6.9)
    assert call.outcome is None
    world.pass_time(0.1)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    assert not world.engine._acquires.calls()


def test_a_cancelled_acquire_is_withdrawn_until_that_is_confirmed_if_its_connection_is_lost() -> (
    None
):
    world = single()
    call = world.acquire("k", wait=60)
    connection, acquire = world.one()
    call.cancel(world.now)
    world.withdrawal(connection, acquire)
    world.cut(connection)
    for _ in range(10):
        over, request = world.withdrawal(connection, acquire)
        world.keep_alive(over)
        world.pass_time(2)
    world.reply(over, "R", request.request_id)
    world.pass_time(10)
    assert world.sent() == []


def test_close_waits_for_the_withdrawal_of_a_lost_acquire() -> None:
    world = single()
    call = world.acquire("k")
    connection, acquire = world.one()
    world.cut(connection)
    over, request = world.withdrawal(connection, acquire)
    world.engine.close(world.now)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    assert not world.closed
    world.reply(over, "R", request.request_id)
    assert world.closed
    assert world.engine.timers._deadlines == {}


def wake_after_the_grace(world: World, wait_max: int | None, order: str) -> tuple[Acquire, Request]:
    """Pause a waiter past its grace, and let it notice these events in order when it wakes up."""
    call = world.acquire("k", wait=2, wait_max=wait_max)
    _, acquire = world.one()
    world.now += 20

    for event in order.split():
        if event == "loss":
            for connection in world.connections:
                world.cut(connection)
        elif event == "timer":
            world.engine.tick(world.now)
        elif event == "limit":  # A blocking caller has reached its own time limit.
            call.discard(world.now)
        else:
            world.engine.close(world.now)
    return call, acquire


@pytest.mark.parametrize("wait_max", [None, 2])
@pytest.mark.parametrize("is_confirmed", [True, False])
@pytest.mark.parametrize(
    "order",
    [
        "loss timer close",
        "timer loss close",
        "timer close loss",
        "loss limit close",
        "limit close loss",
    ],
)
def test_close_waits_for_a_withdrawal_that_begins_after_the_grace(
    order: str, is_confirmed: bool, wait_max: int | None
) -> None:
    world = single()
    connection = world.connections[0]
    nonce = world.nonces[connection]
    call, acquire = wake_after_the_grace(world, wait_max, order)
    error = ticketing.CancelledError if "limit" in order else ticketing.IndeterminateError
    assert isinstance(call.outcome, error)

    world.pass_time(4.9)
    assert not world.closed

    if is_confirmed:
        over, request = world.up(connection).one()
        assert request.withdraws(acquire, nonce)
        world.reply(over, "R", request.request_id)
    else:
        world.pass_time(0.2)
    assert world.closed
