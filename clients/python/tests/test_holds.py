"""Long holds: the lease is renewed until the bound, and a lost hold never comes back."""

import math
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import ticketing
from scripted import QuickBroker, serve
from support import PATIENCE, Acquire, World
from ticketing._config.settings import check_terms
from ticketing._core.lease import Grant


def answer(world: World, op: str, value: int = 0) -> None:
    """Answer the only request, which must be a renewal."""
    connection, request = world.one()
    assert (request.op, request.token, request.keys) == ("G", 41, (b" ", b"k"))
    world.reply(connection, op, request.request_id, value)


def granted(world: World, hold_max: int = 100) -> Acquire:
    call = world.acquire("k", hold_max=hold_max)
    connection, request = world.one()
    world.reply(connection, "A", request.request_id, 41)
    return call


def held(world: World, hold_max: int = 100) -> Grant:
    call = granted(world, hold_max)
    answer(world, "G")
    assert call.grant is not None
    return call.grant


def assert_stopped(world: World) -> None:
    world.pass_time(10)
    assert world.sent() == []
    assert not world.engine.holds


@pytest.mark.parametrize("hold_max", [0, 29, 30.5, 30 * 86_400 + 1, math.nan, math.inf, "60"])
def test_a_bad_bound_is_refused(hold_max: float) -> None:
    with pytest.raises(ticketing.InvalidInputError, match="hold_max"):
        check_terms(5, 30, 0, hold_max)


def test_the_lease_is_renewed_until_the_bound() -> None:
    world = World().up()
    hold = held(world, 55)
    for end in (1040, 1050, 1055):
        world.pass_time(10)
        answer(world, "G")
        assert hold.valid_before() == end
    assert_stopped(world)


@pytest.mark.parametrize(
    ("op", "error"), [("E", ticketing.HoldRefusedError), ("N", ticketing.InsufficientLeaseError)]
)
def test_a_failed_first_renewal_releases_the_lock(op: str, error: type[Exception]) -> None:
    world = World().up()
    call = granted(world)
    answer(world, op, 1)
    assert isinstance(call.outcome, error)
    connection, release = world.one()
    assert (release.op, release.token) == ("R", 41)
    world.reply(connection, "R", release.request_id)
    assert_stopped(world)


def test_a_later_refusal_is_tried_again_at_another_node() -> None:
    world = World.cluster()
    hold = held(world)
    world.pass_time(10)
    refusing, request = world.one()
    world.reply(refusing, "E", request.request_id, 1)
    world.pass_time(0.5)
    connection, request = world.one()
    assert connection is not refusing
    world.reply(connection, "G", request.request_id)
    assert hold.valid_before() == 1040


def test_a_lost_hold_ends_at_once() -> None:
    world = World().up()
    hold = held(world)
    world.pass_time(10)
    answer(world, "N")
    assert hold.valid_before() == 1010
    assert_stopped(world)


def test_a_confirmation_after_a_pause_revives_nothing() -> None:
    world = World().up()
    hold = held(world)
    world.pass_time(10)
    connection, request = world.one()
    world.now += 21
    world.reply(connection, "G", request.request_id)
    assert hold.valid_before() == 1030
    assert_stopped(world)


def test_a_suspension_counts_for_the_lease_and_the_bound() -> None:
    world = World().up()
    hold = held(world, 50)
    world.lead += 15
    assert hold.valid_before() == 1015
    world.pass_time(10)
    answer(world, "G")
    assert hold.valid_before() == 1035
    assert_stopped(world)


def test_a_hold_that_a_suspension_has_ended_is_not_renewed() -> None:
    world = World().up()
    held(world)
    world.lead += 25
    assert_stopped(world)


def test_a_dropped_ticket_ends_its_hold() -> None:
    with serve() as server, ThreadPoolExecutor(1) as pool, QuickBroker(server.address) as broker:
        server.accept()
        server.accept()
        served = pool.submit(lambda: [server.answer(op, 41).op for op in "AGR"])
        with pytest.warns(RuntimeWarning, match="without being released"):
            broker.acquire("k", wait=5, lease=30, hold_max=600)
        assert served.result(PATIENCE) == list("AGR")
        assert not broker._backend.engine.holds


def test_a_with_block_reports_a_lost_hold() -> None:
    def work() -> None:
        with broker.acquire("k", wait=5, lease=3, hold_max=600) as ticket:
            ended = threading.Event()
            ticket.on_lease_end(ended.set)
            assert ended.wait(PATIENCE)

    with serve() as server, ThreadPoolExecutor(1) as pool, QuickBroker(server.address) as broker:
        server.accept()
        server.accept()
        served = pool.submit(lambda: [server.answer(op, 41).op for op in "AGNN"])
        with pytest.raises(ticketing.LeaseEndedError):
            work()
        assert served.result(PATIENCE) == list("AGGR")
