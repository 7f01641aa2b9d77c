"""A connection that has gone silent is replaced, and one that serves is not."""

import ticketing
from support import World
from ticketing._core.lease import Grant


def test_all_silent_connections_are_closed_after_two_and_a_half_seconds() -> None:
    world = World().up()
    call = world.release()
    world.one()
    world.pass_time(2.49)
    assert world.disconnects == []
    world.pass_time(0.02)
    assert world.disconnects == world.connections
    world.pass_time(0.1)
    connection, request = world.up().one()
    world.reply(connection, "R", request.request_id)
    assert call.outcome is True


def test_a_connection_that_has_received_a_byte_is_not_closed_with_a_silent_one() -> None:
    world = World().up()
    silent, other = world.connections
    world.release()
    world.one()
    world.pass_time(0.1)
    world.feed(other, b"R")
    world.pass_time(2.5)
    assert world.disconnects == [silent]


def test_silence_counts_from_the_last_byte_while_a_probe_is_unanswered() -> None:
    world = World().up()
    world.acquire("k", wait_max=3600)
    connection, _ = world.one()
    world.pass_time(1)
    world.sent()
    for byte in (b"R", b"\0"):
        world.pass_time(2.25)
        world.feed(connection, byte)
    world.pass_time(2.49)
    assert world.disconnects == []
    world.pass_time(0.02)
    assert world.disconnects == world.connections


def test_a_client_that_was_stopped_reads_before_it_closes() -> None:
    world = World().up()
    world.acquire("k", wait=60)
    connection, _ = world.one()
    world.pass_time(1)
    world.sent()
    world.now += 7
    world.pass_time(0.4)
    world.reply(connection, "R", world.probes[0][2].request_id)
    world.pass_time(1)
    assert world.disconnects == []


def test_a_server_that_has_refused_a_withdrawal_is_suspected_too() -> None:
    world = World().up()
    connection = world.connections[0]
    world.refuse_withdrawal(connection)
    world.release()
    world.one()
    world.pass_time(2.51)
    assert connection in world.disconnects


def test_a_wait_that_ends_on_a_silent_connection_says_so() -> None:
    world = World().up()
    call = world.acquire("k", wait=2)
    connection, acquire = world.one()
    nonce = world.nonces[connection]
    world.pass_time(1)
    world.sent()
    world.pass_time(2.7)
    over, withdrawal = world.up().one()
    assert withdrawal.withdraws(acquire, nonce)
    world.reply(over, "R", withdrawal.request_id)
    assert isinstance(call.outcome, ticketing.NotConnectedError)
    assert "the connection to 127.0.0.1:5225 went silent" in str(call.outcome)


def test_a_frozen_leader_is_left_half_a_second_after_the_election() -> None:
    world = World.cluster()
    frozen, leader, _ = world.connections
    call = world.acquire("k", wait=0)
    _, acquire = world.one()
    world.reply(leader, "L", 0, 1)
    assert world.sent() == []
    assert [connection for _, connection, _ in world.probes] == [frozen]
    world.pass_time(0.5)
    assert world.disconnects == [frozen]
    world.reply(leader, "R", world.withdrawal(frozen, acquire)[1].request_id)
    world.reply(leader, "A", world.one()[1].request_id, 7)
    assert isinstance(call.outcome, Grant)


def test_a_stale_announcement_closes_nothing_and_ends_no_probes() -> None:
    world = World.cluster()
    serving, stale, third = world.connections
    world.acquire("k")
    world.one()
    world.reply(third, "L", 0, 1)  # It names another node.
    world.sent()
    assert world.probes == []
    world.reply(stale, "L", 0, 1)
    world.reply(stale, "L", 0, 1)
    world.sent()
    ((_, _, probe),) = world.probes
    world.reply(serving, "M", probe.request_id, 0)
    world.pass_time(1)
    world.sent()
    assert world.disconnects == []
    assert len(world.probes) == 2


def test_a_release_returns_to_a_leader_to_which_it_was_never_sent() -> None:
    world = World.cluster()
    leader = world.connections[0]
    world.release()
    world.pass_time(2)  # A blocked event loop writes nothing.
    follower, release = world.one()
    assert follower is not leader

    world.reply(follower, "M", release.request_id, 0)
    world.pass_time(0.1)
    assert world.one()[0] is leader
