"""A lock whose blocking_timeout has a fraction of a second, on virtual time."""

from unittest.mock import Mock

import pytest

import ticketing
from support import Acquire, Request, World
from ticketing._core.lease import Grant
from ticketing._wire import NOT_ACTIVE
from ticketing.locks import Lock

pytestmark = pytest.mark.parametrize("seconds", [0.9, 1.5, 254.25])


def wait_of_a_lock(seconds: float) -> float:
    acquire_set = Mock(side_effect=ticketing.ClosedError)
    with pytest.raises(ticketing.ClosedError):
        Lock(Mock(spec=ticketing.Broker, acquire_set=acquire_set), "k").acquire(None, True, seconds)
    wait: float = acquire_set.call_args.kwargs["wait"]
    return wait


def in_fraction(seconds: float) -> tuple[World, Acquire, Request]:
    world = World().up()
    call = world.acquire("k", wait=wait_of_a_lock(seconds))
    connection, first = world.one()
    assert first.wait == int(seconds)
    world.now += first.wait
    world.reply(connection, "T", first.request_id)
    _, second = world.one()
    assert second.wait == 1
    world.pass_time(seconds % 1 - 0.01)
    assert call.outcome is None
    return world, call, second


def test_it_keeps_its_place_to_the_end(seconds: float) -> None:
    world, call, request = in_fraction(seconds)
    assert [hint.token for _, hint in world.hints] == [1000 * 10**6]
    world.reply(world.connections[0], "A", request.request_id, 7)
    assert isinstance(call.outcome, Grant)


def test_it_withdraws_in_time_and_releases_a_late_grant(seconds: float) -> None:
    world, call, request = in_fraction(seconds)
    world.pass_time(0.02)
    assert isinstance(call.outcome, ticketing.TimeoutError)
    connection, _ = world.withdrawal(world.connections[0], request)
    world.reply(connection, "A", request.request_id, 7)
    _, release = world.one()
    assert (release.op, release.token) == ("R", 7)


def test_a_restart_in_the_fraction_leaves_it_a_timeout(seconds: float) -> None:
    world, call, request = in_fraction(seconds)
    world.reply(world.connections[0], "E", request.request_id, NOT_ACTIVE)
    for connection in world.connections:
        world.cut(connection)
    world.pass_time(0.02)
    assert isinstance(call.outcome, ticketing.TimeoutError)


def test_a_silent_server_does_not_look_like_another_holder(seconds: float) -> None:
    world = World().up()
    call = world.acquire("k", wait=wait_of_a_lock(seconds))
    world.one()
    world.pass_time(seconds + 5)
    assert isinstance(call.outcome, ticketing.IndeterminateError)


def test_a_plain_wait_of_the_same_length_is_still_rounded_up(seconds: float) -> None:
    world = World().up()
    for wait in (wait_of_a_lock(seconds), seconds):
        world.acquire("k", wait=wait)
    assert [request.wait for _, request in world.sent()] == [int(seconds), int(seconds) + 1]
