"""Tests of valid_before and of probes, on virtual time. BEHAVIOUR.md, "Lease"."""

import pytest

from support import Request, World
from ticketing._core.connection import Connection


class Table:
    """An engine with one connection, whose server keeps the order of its answers or not."""

    def __init__(self, keeps_order: bool) -> None:
        self.world = World().up()
        self.connection, other = self.world.connections
        self.world.cut(other)
        call = self.world.acquire("cancelled")
        _, acquire = self.world.one()
        call.cancel(self.world.now)
        _, withdrawal = self.world.one()
        self.reply("T", acquire)
        self.reply("R" if keeps_order else "N", withdrawal)

    def reply(self, op: str, request: Request, value: int = 0) -> None:
        self.world.reply(self.connection, op, request.request_id, value)

    def validity(self, op: str, value: int = 0) -> float:
        """Return the validity of a lock whose grant comes after the answer to a later request."""
        world = self.world
        call = world.acquire("k", lease=30)
        _, acquire = world.one()
        sent_at = world.now
        world.pass_time(0.6)
        if op in "RGN":
            world.release(5)
        else:
            world.acquire(*("xy" if op == "S" else "x"))
        _, later = world.one()
        world.pass_time(0.1)
        self.reply(op, later, value)
        self.reply("A", acquire, 7)
        assert call.grant is not None
        return round(call.grant.valid_before() - sent_at, 3)


@pytest.mark.parametrize(
    ("op", "value"),
    [("A", 5), ("S", 5), ("R", 0), ("N", 0), ("T", 0)],
    ids=str,
)
def test_the_lease_counts_from_a_later_request_that_was_answered(op: str, value: int) -> None:
    assert Table(keeps_order=True).validity(op, value) == 30.6
    assert Table(keeps_order=False).validity(op, value) == 30


@pytest.mark.parametrize(("op", "value"), [("B", 0), ("E", 1), ("E", 4), ("M", 255)])
def test_other_answers_prove_nothing(op: str, value: int) -> None:
    assert Table(keeps_order=True).validity(op, value) == 30


def probe_times(world: World, connection: Connection, seconds: int, answer: str) -> list[float]:
    """Return the times of the probes, which the server answers at once."""
    began = world.now
    for _ in range(4 * seconds):
        world.pass_time(0.25)
        assert world.sent() == []
        if answer and world.probes and world.probes[-1][0] == world.now:
            world.reply(connection, answer, world.probes[-1][2].request_id)
    return [at - began for at, _, _ in world.probes]


def test_a_waiting_acquire_is_probed_once_a_second() -> None:
    world = World().up()
    call = world.acquire("k", wait=20, lease=30)
    connection, acquire = world.one()
    began = world.now
    assert probe_times(world, connection, 4, "R") == [1, 2, 3, 4]
    world.reply(connection, "A", acquire.request_id, 7)
    assert call.grant is not None
    assert call.grant.valid_before() == pytest.approx(began + 4 + 30)
    assert probe_times(world, connection, 2, "R")[4:] == []


@pytest.mark.parametrize("answer", ["N", ""])
def test_a_refusing_or_silent_server_is_probed_once(answer: str) -> None:
    world = World().up()
    world.acquire("k", wait=20)
    connection, _ = world.one()
    assert probe_times(world, connection, 4, answer) == [1]


@pytest.mark.parametrize(("op", "value"), [("M", 1), ("I", 0), ("E", 3), ("E", 4)])
def test_a_node_that_does_not_lead_is_probed_again(op: str, value: int) -> None:
    world = World.cluster()
    world.acquire("k", wait=20)
    connection, _ = world.one()
    for count in (1, 2):
        world.pass_time(1)
        world.sent()
        assert len(world.probes) == count
        world.reply(connection, op, world.probes[-1][2].request_id, value)


def test_a_connection_that_cannot_send_its_probe_is_closed() -> None:
    world = World().up()
    world.acquire("k", wait=60)
    connection, _ = world.one()
    world.pass_time(6.49)
    assert world.disconnects == []
    world.pass_time(0.02)
    assert world.disconnects == [connection]


def test_a_connection_with_another_answer_after_a_probe_stays_open_longer() -> None:
    table = Table(keeps_order=True)
    world = table.world
    for key in "ab":
        world.acquire(key, wait=60)
    (_, first), _ = world.sent()
    world.pass_time(1)
    assert world.sent() == []
    assert len(world.probes) == 1
    world.pass_time(1)
    table.reply("T", first)
    world.pass_time(2.49)
    assert table.connection not in world.disconnects
    world.pass_time(0.02)
    assert table.connection in world.disconnects


def test_other_answers_replace_probes() -> None:
    table = Table(keeps_order=True)
    world = table.world
    world.acquire("k", wait=20)
    world.one()
    for _ in range(10):
        world.pass_time(0.5)
        world.release(5)
        table.reply("R", world.one()[1])
    assert world.probes == []


def test_quick_answers_need_no_probe() -> None:
    world = World().up()
    for _ in range(10):
        world.acquire("k")
        connection, acquire = world.one()
        world.pass_time(0.5)
        world.reply(connection, "A", acquire.request_id, 7)
    assert world.probes == []
