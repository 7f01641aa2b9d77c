"""Tests of the engine on virtual time, with all outcomes of clients/BEHAVIOUR.md."""

import itertools

import pytest

import ticketing
from support import World, hello, reply_frame, settings, withdrawal_key
from ticketing import RejectionCode
from ticketing._core.engine import Engine
from ticketing._core.lease import Grant
from ticketing._limits import OUTSTANDING_MAX, Timing
from ticketing._log import Log


def single(**changes: object) -> World:
    return World(settings(**changes)).up()


def test_acquire_and_release() -> None:
    world = single()
    call = world.acquire("k")
    world.now += 0.25  # The request is sent after 0.25 s.
    connection, request = world.one()
    assert (request.op, request.request_id, request.wait, request.lease) == ("A", 1, 10, 30)
    sent_at = world.now
    world.now += 2
    world.reply(connection, "A", 1, 2**64 - 1)
    grant = call.outcome
    assert isinstance(grant, Grant)
    assert (grant.token, grant.valid_before()) == (2**64 - 1, sent_at + 30)
    release = world.release(2**64 - 1)
    connection, request = world.one()
    assert (request.op, request.token, request.keys) == ("R", 2**64 - 1, (b"k",))
    world.reply(connection, "R", request.request_id)
    assert release.outcome is True
    assert not world.engine._acquires.calls()


def test_a_set_is_one_request() -> None:
    world = single()
    call = world.acquire("b", "a", "b")
    connection, request = world.one()
    assert (request.op, request.keys) == ("S", (b"a", b"b"))
    world.reply(connection, "S", 1, 3)
    assert isinstance(call.outcome, Grant)


@pytest.mark.parametrize(
    ("op", "value", "error"),
    [
        ("T", 0, ticketing.TimeoutError),
        ("B", 0, ticketing.BusyError),
        ("E", 1, ticketing.RejectedError),
        ("E", 2, ticketing.RejectedError),
    ],
)
def test_definite_answers(op: str, value: int, error: type[Exception]) -> None:
    world = single()
    call = world.acquire("k")
    connection, request = world.one()
    world.reply(connection, op, request.request_id, value)
    assert isinstance(call.outcome, error)
    if isinstance(call.outcome, ticketing.RejectedError):
        assert call.outcome.code is RejectionCode(value)


@pytest.mark.parametrize(("op", "value"), [("M", 255), ("E", 3), ("E", 4)])
def test_an_acquire_is_retried_for_the_whole_wait_if_there_is_no_leader(
    op: str, value: int
) -> None:
    world = single()
    call = world.acquire("k", wait=1)
    times, waits = [], []
    began = world.now
    while call.outcome is None:
        for connection, request in world.sent():
            times.append(round(world.now - began, 3))
            waits.append(request.wait)
            world.reply(connection, op, request.request_id, value)
        world.pass_time(world.engine.timers.earliest - world.now)
    assert times[:7] == [0, 0.01, 0.03, 0.07, 0.15, 0.25, 0.35]
    assert set(waits) == {1}
    assert isinstance(call.outcome, ticketing.NoLeaderError)
    assert world.now - began == pytest.approx(1)


def test_the_wait_sent_is_the_remaining_wait_rounded_up() -> None:
    world = World()
    call = world.acquire("k", wait=2.5)  # Rounded up to 3.
    world.pass_time(1.5)
    world.up(*(connection for connection in world.connections))
    connection, request = world.one()
    assert request.wait == 2
    world.reply(connection, "T", request.request_id)
    assert isinstance(call.outcome, ticketing.TimeoutError)


@pytest.mark.parametrize("wait", [1, 255])
def test_the_wait_is_sent_exactly_without_a_delay(wait: int) -> None:
    world = single()
    world.now = 1_000_000.1  # Large numbers have larger rounding errors.
    world.acquire("k", wait=wait)
    assert world.one()[1].wait == wait


def test_an_acquire_is_not_sent_after_its_wait() -> None:
    world = single()
    call = world.acquire("k", wait=1)
    world.now += 1.5  # Neither output nor tick was called.
    assert world.sent() == []
    assert isinstance(call.outcome, ticketing.TimeoutError)


def test_an_immediate_try_waits_five_seconds_for_a_server() -> None:
    world = World()
    call = world.acquire("k", wait=0)
    world.pass_time(4.9)
    assert call.outcome is None
    world.pass_time(0.1)
    assert isinstance(call.outcome, ticketing.NotConnectedError)


def test_a_queued_acquire_moves_to_another_connection() -> None:
    world = single()
    call = world.acquire("k")
    queued = next(connection for connection in world.connections if connection._queue)
    world.cut(queued)
    assert call.outcome is None
    connection, request = world.one()  # Without a pause.
    assert connection is not queued
    world.reply(connection, "A", request.request_id, 5)
    assert isinstance(call.outcome, Grant)


def test_a_server_without_any_reply_is_left_after_the_answer_grace() -> None:
    world = single()
    world.refuse_withdrawal(world.connections[0])
    world.pass_time(1)
    call = world.acquire("k", wait=0)
    connection, _ = world.one()
    world.pass_time(4.9)
    assert call.outcome is None
    world.pass_time(0.1)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    assert not world.engine._acquires.calls()
    world.pass_time(0.51)
    assert world.disconnects == [connection]


def test_a_grant_after_the_grace_is_released() -> None:
    world = single()
    call = world.acquire("k", wait=0)
    connection, request = world.one()
    # Another request on the connection is answered.
    world.acquire("elsewhere")
    world.acquire("other")
    answers = [(at, other) for at, other in world.sent() if at is connection]
    world.reply(connection, "T", answers[0][1].request_id)
    world.pass_time(5)
    assert isinstance(call.outcome, ticketing.IndeterminateError)
    assert world.disconnects == []
    world.reply(connection, "A", request.request_id, 8)
    assert ("R", 8) in [(request.op, request.token) for _, request in world.sent()]


def test_an_acquire_cancelled_in_the_queue_is_not_sent() -> None:
    world = single()
    call = world.acquire("k")
    call.cancel(world.now)
    assert isinstance(call.outcome, ticketing.CancelledError)
    assert world.sent() == []
    assert not world.engine._acquires.calls()


def test_discarding_a_granted_acquire_releases_the_lock() -> None:
    world = single()
    call = world.acquire("k")
    connection, request = world.one()
    world.reply(connection, "A", request.request_id, 6)
    call.discard(world.now)
    assert world.one()[1].token == 6


def test_a_grant_with_too_little_time_left_is_released() -> None:
    world = single()
    call = world.acquire("k", lease=10, budget=8)
    connection, request = world.one()
    world.pass_time(2)
    world.reply(connection, "A", request.request_id, 5)
    assert isinstance(call.outcome, Grant)
    call = world.acquire("k", lease=10, budget=8)
    connection, request = world.one()
    world.pass_time(2.1)
    world.reply(connection, "A", request.request_id, 6)
    assert isinstance(call.outcome, ticketing.InsufficientLeaseError)
    assert world.one()[1].token == 6


def test_an_acquire_without_a_connection_ends_with_its_wait() -> None:
    world = World()
    call = world.acquire("k", wait=3)
    ready = world.ready(2)
    for connection in world.connections:
        connection.lost(connection.epoch, "refused", world.now)
    world.pass_time(3)
    assert isinstance(ready.outcome, ticketing.NotConnectedError)
    assert isinstance(call.outcome, ticketing.NotConnectedError)
    assert "refused" in str(ready.outcome)


def test_unauthorized_is_reported_until_a_handshake_succeeds() -> None:
    world = World()
    call, ready = world.acquire("k", wait=3), world.ready(2)
    for connection in world.connections:
        connection.connected(connection.epoch, world.now)
        world.feed(connection, hello())
        connection.output(connection.epoch, world.now)
        world.feed(connection, b"\x00")
    world.pass_time(3)
    assert isinstance(ready.outcome, ticketing.UnauthorizedError)
    assert isinstance(call.outcome, ticketing.UnauthorizedError)
    world.up(world.connections[0])
    ready = world.ready(0)
    assert ready.outcome is True


def test_the_pending_limit() -> None:
    world = single(pending_limit=2)
    calls = [world.acquire("a"), world.acquire("b")]
    assert isinstance(world.acquire("c").outcome, ticketing.ClientCapacityError)
    for connection, request in world.sent():
        world.reply(connection, "T", request.request_id)
    assert all(isinstance(call.outcome, ticketing.TimeoutError) for call in calls)
    world.acquire("c")


# Releases.


@pytest.mark.parametrize(("op", "outcome"), [("R", True), ("N", False)])
def test_release_answers(op: str, outcome: bool) -> None:
    world = single()
    call = world.release()
    connection, request = world.one()
    world.reply(connection, op, request.request_id)
    assert call.outcome is outcome


def test_release_refused() -> None:
    world = single()
    call = world.release()
    connection, request = world.one()
    world.reply(connection, "E", request.request_id, 6)
    assert isinstance(call.outcome, ticketing.RejectedError)
    assert call.outcome.code is RejectionCode.GROUP_MISMATCH


def test_a_release_is_sent_again_after_an_indefinite_answer() -> None:
    world = single()
    call = world.release()
    for op, value in [("M", 255), ("I", 0), ("E", 3), ("E", 4)]:
        connection, request = world.one()
        world.reply(connection, op, request.request_id, value)
        world.pass_time(0.009)
        assert world.sent() == []
        world.pass_time(0.1)
    connection, _ = world.one()
    world.cut(connection)
    world.pass_time(0.1)
    connection, request = world.one()
    world.reply(connection, "R", request.request_id)
    assert call.outcome is True


def test_an_unanswered_release_is_sent_again_after_two_seconds() -> None:
    world = single()
    call = world.release()
    first, request = world.one()
    world.pass_time(1.9)
    assert world.sent() == []
    world.pass_time(0.1)
    second, _ = world.one()
    assert second is not first
    for connection in (first, second):
        world.keep_alive(connection)
    world.pass_time(2)
    assert world.one()[0] is first  # Its attempt is the oldest.
    world.reply(first, "R", request.request_id)  # A late answer still counts.
    assert call.outcome is True
    world.pass_time(10)
    assert world.sent() == []


def test_the_release_window() -> None:
    world = single()
    call = world.release()
    world.sent()
    world.pass_time(4.9)
    assert call.outcome is None
    world.pass_time(0.1)
    assert isinstance(call.outcome, ticketing.ReleaseUnconfirmedError)


def test_release_waits_for_a_connection() -> None:
    world = World()
    call = world.release()
    world.pass_time(1)
    world.up(world.connections[0])
    connection, request = world.one()
    world.reply(connection, "R", request.request_id)
    assert call.outcome is True


def test_releases_are_never_refused() -> None:
    world = single()
    world.cut(world.connections[1])
    releases = [world.release(token) for token in range(1, 40_001)]
    while requests := world.sent():
        for connection, request in requests:
            world.reply(connection, "R", request.request_id)
    assert all(release.outcome is True for release in releases)


# Connections.


def test_two_connections_for_a_single_address() -> None:
    world = World()
    assert len(world.connects) == 2
    world.up()
    first, second = world.connections
    world.cut(first)
    world.acquire("a")
    assert world.one()[0] is second


def test_back_off() -> None:
    world = World()
    connection = world.connections[0]
    times = []
    for _ in range(8):
        times.append(world.now)
        epoch = connection.epoch
        world.cut(connection)
        while connection.epoch == epoch:
            world.pass_time(0.1)
    pauses = [later - earlier for earlier, later in itertools.pairwise(times)]
    assert pauses == pytest.approx([0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 3.2], abs=0.001)


def test_only_a_long_session_resets_the_back_off() -> None:
    for lasted, pause in [(0.9, 0.4), (1.0, 0.1)]:
        world = World(timing=Timing())
        connection = world.connections[0]
        for _ in range(2):
            world.cut(connection)
            world.pass_time(0.2)
        world.up(connection)
        world.pass_time(lasted)
        epoch = connection.epoch
        world.cut(connection)
        world.pass_time(pause - 0.01)
        assert connection.epoch == epoch
        world.pass_time(0.02)
        assert connection.epoch == epoch + 1


def test_the_pauses_of_many_clients_differ() -> None:
    pauses = set()
    for _ in range(20):
        engine = Engine(settings(), Timing(), Log())
        engine.start(0)
        connection = engine._router.connections[0]
        for _ in range(5):
            connection.connect(0)
            connection.lost(connection.epoch, "cut", 0)
        pauses.add(engine.timers._deadlines[connection])
    assert len(pauses) > 10
    assert all(0.8 <= pause <= 1.6 for pause in pauses)


@pytest.mark.parametrize("op", ["L", "M"])
def test_a_pause_ends_if_the_node_becomes_the_leader(op: str) -> None:
    world = World.cluster()
    connection = world.connections[1]
    world.cut(connection)
    for _ in range(4):
        world.pass_time(5)
        world.cut(connection)
    epoch = connection.epoch  # The pause is 1.6 s.
    world.acquire("k")
    over, request = world.one()
    world.reply(over, op, request.request_id, 1)
    world.pass_time(0.09)
    assert connection.epoch == epoch
    world.pass_time(0.01)
    assert connection.epoch == epoch + 1
    world.cut(connection)
    world.pass_time(3.1)
    assert connection.epoch == epoch + 1
    world.pass_time(0.11)
    assert connection.epoch == epoch + 2


def test_connecting_and_the_handshake_time_out() -> None:
    world = World()
    one, other = world.connections
    other.connected(other.epoch, world.now)
    world.pass_time(5)
    assert world.disconnects == [one]
    world.pass_time(5)
    assert other in world.disconnects


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"HTTP/1.1 400 Bad Request\r\n\r\n", id="garbage"),
        pytest.param(hello(1, 0), id="cluster"),
        pytest.param(hello(0, 0), id="slot"),
        pytest.param(hello() + b"\x02", id="verdict"),
    ],
)
def test_a_bad_handshake_ends_the_connection(data: bytes) -> None:
    world = World()
    connection = world.connections[0]
    connection.connected(connection.epoch, world.now)
    world.feed(connection, data)
    assert world.disconnects == [connection]
    world.pass_time(0.1)
    assert [connection for _, connection in world.connects].count(connection) == 2


def test_an_invalid_reply_withdraws_sent_requests_and_moves_unsent_ones() -> None:
    world = single()
    world.acquire("sent")
    connection, _ = world.one()
    world.acquire("elsewhere")
    queued = world.acquire("queued")
    assert queued in connection._queue
    world.reply(connection, "A", 9, 1)
    assert world.disconnects == [connection]
    withdrawal = withdrawal_key(world.nonces[connection])
    keys = {key for _, request in world.sent() for key in request.keys}
    assert keys == {b"elsewhere", b"queued", withdrawal}


def test_events_of_an_earlier_connection_are_ignored() -> None:
    world = single()
    connection = world.connections[0]
    old = connection.epoch
    world.cut(connection)
    world.pass_time(0.1)
    connection.received(old, b"garbage", world.now)
    connection.lost(old, "again", world.now)
    assert connection.output(old, world.now) == b""
    world.up(connection)


def test_a_silent_server_gets_a_limited_number_of_requests() -> None:
    world = single()
    silent, other = world.connections
    world.cut(other)
    for token in range(1, OUTSTANDING_MAX + 10_001):
        world.release(token)
    assert OUTSTANDING_MAX <= len(world.sent()) < OUTSTANDING_MAX + 10_000
    assert world.disconnects == []
    world.pass_time(2.51)
    assert silent in world.disconnects


# The leader.


def test_requests_go_to_the_leader() -> None:
    world = World.cluster()
    world.acquire("k")
    connection, request = world.one()
    leader = (int(connection.slot or 0) + 1) % 3
    world.reply(connection, "M", request.request_id, leader)
    world.pass_time(0.01)
    for _ in range(3):
        world.acquire("more")
    assert {connection.slot for connection, _ in world.sent()} == {leader}
    world.reply(world.connections[0], "L", 0, 2)
    world.acquire("k")
    assert world.one()[0].slot == 2
    world.reply(world.connections[0], "L", 0, 255)
    assert world.engine._router._leader is None


@pytest.mark.parametrize("code", [3, 4])
def test_a_leader_that_has_lost_leadership_is_forgotten(code: int) -> None:
    world = World.cluster()
    world.reply(world.connections[0], "L", 0, 1)
    world.acquire("k")
    connection, request = world.one()
    world.reply(connection, "E", request.request_id, code)
    assert world.engine._router._leader is None
    # The same reply from another node does not change the leader.
    world.acquire("k")
    connection, request = world.one()
    world.reply(world.connections[0], "L", 0, (int(connection.slot or 0) + 1) % 3)
    world.reply(connection, "E", request.request_id, code)
    assert world.engine._router._leader is not None


def test_a_lost_leader_is_forgotten() -> None:
    world = World.cluster()
    world.reply(world.connections[0], "L", 0, 1)
    world.cut(world.connections[2])
    assert world.engine._router._leader == 1
    world.cut(world.connections[1])
    assert world.engine._router._leader is None


def test_an_unreachable_leader_is_skipped() -> None:
    world = World.cluster()
    world.cut(world.connections[1])
    world.reply(world.connections[0], "L", 0, 1)
    world.acquire("k")
    assert world.one()[0].slot != 1


# Closing.


def test_close() -> None:
    world = single()
    sent = world.acquire("sent")
    connection, request = world.one()
    queued = world.acquire("queued")
    release = world.release(41)
    world.engine.close(world.now)
    assert isinstance(sent.outcome, ticketing.IndeterminateError)
    assert isinstance(queued.outcome, ticketing.ClosedError)
    assert isinstance(world.acquire("k").outcome, ticketing.ClosedError)
    late = world.release(42)
    world.reply(connection, "A", request.request_id, 43)  # Released while the broker drains.
    answers = {
        request.token: (connection, request.request_id) for connection, request in world.sent()
    }
    assert set(answers) == {request.request_id, 41, 42, 43}
    for releasing, request_id in answers.values():
        assert not world.closed
        world.reply(releasing, "R", request_id)
    assert world.closed
    assert release.outcome is late.outcome is True
    assert isinstance(world.release(44).outcome, ticketing.ClosedError)
    assert set(world.disconnects) == set(world.connections)
    world.engine.close(world.now)


def test_an_invalid_reply_after_the_last_release_does_not_reconnect() -> None:
    world = single()
    world.release()
    connection, request = world.one()
    world.engine.close(world.now)
    world.feed(connection, reply_frame("R", request.request_id) + b"garbage")
    assert world.closed
    assert world.engine.timers._deadlines == {}


def test_close_waits_five_seconds_for_releases() -> None:
    world = single()
    release = world.release(1)
    world.sent()
    world.pass_time(3)
    world.engine.close(world.now)
    world.pass_time(5)
    assert world.closed
    assert isinstance(release.outcome, ticketing.ReleaseUnconfirmedError)


def test_close_ends_calls_that_wait_for_a_connection() -> None:
    world = World()
    ready, call = world.ready(100), world.acquire("k")
    world.engine.close(world.now)
    world.pump()
    assert isinstance(ready.outcome, ticketing.ClosedError)
    assert isinstance(call.outcome, ticketing.ClosedError)
    assert world.closed
    assert world.engine.timers._deadlines == {}
