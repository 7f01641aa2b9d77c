"""Calls keep their order and their place, and locks are given back after an outage."""

import pytest

import ticketing
from support import Request, World, settings
from ticketing import Listener
from ticketing._limits import BACKGROUND_RETRY_COUNT_MAX


def times(hint: Request) -> tuple[int, int]:
    """Return first and now of a hint."""
    assert len(hint.keys[0]) == 9
    return hint.token, int.from_bytes(hint.keys[0][1:], "big")


def test_calls_stay_on_one_connection_until_it_does_not_serve() -> None:
    world = World.cluster()
    for expected in (0, 1, 2, 0):
        calls = [world.acquire(key) for key in "abc"]
        sent = world.sent()
        assert [connection.slot for connection, _ in sent] == [expected] * 3
        for connection, request in sent:
            world.reply(connection, "E", request.request_id, 4)
        for call in calls:
            call.cancel(world.now)


def test_calls_that_wait_for_a_connection_go_in_the_order_in_which_they_began() -> None:
    world = World().up()
    world.acquire("first")
    connection, request = world.one()
    world.reply(connection, "E", request.request_id, 3)
    for connection in world.connections:
        world.cut(connection)
    world.pass_time(0.005)
    world.acquire("second")  # The first call still pauses.
    world.pass_time(0.1)
    world.up(world.connections[0])
    world.acquire("new")
    assert [request.keys for _, request in world.sent()] == [(b"first",), (b"second",), (b"new",)]


def test_a_request_that_is_sent_again_has_a_hint_with_its_place() -> None:
    world = World.cluster()
    for key in "abc":
        world.acquire(key)
    sent = world.sent()
    assert world.hints == []
    for connection, request in sent:
        world.reply(connection, "M", request.request_id, 2)
    world.pass_time(0.25)
    again = world.sent()
    assert [(connection, hint.request_id + 1) for connection, hint in world.hints] == [
        (connection, request.request_id) for connection, request in again
    ]
    assert [times(hint) for _, hint in world.hints] == [
        (1_000_000_000 + tie, 1_000_250_000) for tie in range(3)
    ]


def test_a_place_is_never_later_than_its_hint() -> None:
    world = World().up()
    for key in "ab":
        world.acquire(key)
    connection, _ = world.sent()[0]
    world.cut(connection)
    for over, withdrawal in world.sent():
        world.reply(over, "R", withdrawal.request_id)
    world.sent()
    assert [now - first for first, now in (times(hint) for _, hint in world.hints)] == [1, 0]


def test_wait_0_has_no_hint() -> None:
    world = World().up()
    world.acquire("k", wait=0)
    connection, request = world.one()
    world.reply(connection, "E", request.request_id, 3)
    world.pass_time(0.1)
    world.one()
    assert world.hints == []


@pytest.mark.parametrize(("op", "value"), [("E", 1), ("R", 0), ("N", 0), ("M", 2), ("I", 0)])
def test_the_answer_to_a_hint_is_ignored(op: str, value: int) -> None:
    world = World.cluster()
    connection = world.connections[0]
    world.reply(connection, "L", 0, 0)
    older = world.acquire("older")
    _, acquire = world.one()
    world.pass_time(1)
    world.sent()
    world.reply(connection, "R", world.probes[0][2].request_id)
    world.acquire("hinted")
    world.reply(connection, "M", world.one()[1].request_id, 0)
    world.pass_time(0.5)
    world.one()
    world.reply(connection, op, world.hints[0][1].request_id, value)
    world.reply(connection, "A", acquire.request_id, 7)
    assert older.grant is not None
    assert older.grant.valid_before() == 1001 + 30
    world.acquire("next")
    assert world.one()[0] is connection


class Releases(Listener):
    def __init__(self) -> None:
        self.outcomes: list[object] = []

    def released(self, keys: tuple[str, ...], outcome: object, seconds: float) -> None:
        self.outcomes.append(outcome)


def refuse_for(world: World, seconds: int) -> list[float]:
    """Answer NotActive to everything, and return the times of the attempts."""
    attempts = []
    for _ in range(seconds * 8):
        for connection, request in world.sent():
            attempts.append(world.now)
            world.reply(connection, "E", request.request_id, 3)
        world.pass_time(0.125)
    return attempts


def test_a_release_goes_on_once_a_second_for_ten_minutes_without_an_event() -> None:
    listener = Releases()
    world = World(settings(listener=listener)).up()
    call = world.release()
    late = [at - 1000 for at in refuse_for(world, 610) if at > 1005]
    assert isinstance(call.outcome, ticketing.ReleaseUnconfirmedError)
    assert late == list(range(6, 600))
    world.engine.report()
    assert listener.outcomes == [call.outcome]


@pytest.mark.parametrize("answer", ["R", "N"])
def test_a_release_is_carried_out_after_an_outage(answer: str) -> None:
    world = World()
    world.release(41)
    world.pass_time(8)
    world.up()
    connection, request = world.one()
    assert request.token == 41
    world.reply(connection, answer, request.request_id)
    assert refuse_for(world, 5) == []


def test_a_withdrawal_that_goes_on_does_not_send_its_acquire_again() -> None:
    world = World().up()
    call = world.acquire("k", wait=1)
    connection, acquire = world.one()
    world.cut(connection)
    refuse_for(world, 7)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    over, request = world.withdrawal(connection, acquire)
    world.reply(over, "R", request.request_id)
    assert refuse_for(world, 5) == []


def test_releases_that_go_on_are_limited_and_do_not_delay_closing() -> None:
    world = World()
    for token in range(1, BACKGROUND_RETRY_COUNT_MAX + 11):
        world.release(token)
    world.pass_time(8)
    assert len(world.up().sent()) == BACKGROUND_RETRY_COUNT_MAX
    world.engine.close(world.now)
    assert world.closed
    assert world.engine.timers._deadlines == {}
