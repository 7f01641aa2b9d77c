"""Long holds: the lease is renewed until the bound, and a lost hold never comes back."""

import math
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import ticketing
from scripted import QuickBroker, serve
from support import PATIENCE, Acquire, World
from ticketing._config.settings import check_terms
from ticketing._core.renewal import Hold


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


def held(world: World, hold_max: int = 100) -> Hold:
    call = granted(world, hold_max)
    answer(world, "G")
    assert isinstance(call.grant, Hold)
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


@pytest.mark.parametrize("sender", ["engine", "renewal thread"])
@pytest.mark.parametrize(
    ("op", "paused", "suspended", "end"),
    [
        pytest.param("G", 1, 0, 1040, id="confirmed"),
        pytest.param("N", 0, 0, 1010, id="lost"),
        pytest.param("E", 0, 0, 1030, id="refused"),
        pytest.param("G", 0, 5, 1035, id="confirmed after a short suspension"),
        pytest.param("G", 0, 25, 1005, id="confirmed after a suspension has ended the hold"),
        pytest.param("G", 21, 0, 1030, id="confirmed after a pause has ended the hold"),
    ],
)
def test_the_end_of_a_hold_after_a_renewal(
    sender: str, op: str, paused: int, suspended: int, end: int
) -> None:
    world = World().up()
    hold = held(world)
    if sender == "engine":
        sending = world
        world.pass_time(10)
    else:
        world.now += 10
        sending = World(now=world.now).up()
        sending.engine.renew_in_thread(hold, sending.now)
    connection, request = sending.one()

    # Don't read the end before the reply, because a hold remembers an end that has passed.
    sending.now = world.now = world.now + paused
    world.lead += suspended
    sending.reply(connection, op, request.request_id, 1)

    assert hold.valid_before() == end
    if end <= world.now:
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
