"""A server that can be reached is reached, and otherwise the error names the cause."""

import asyncio
import contextlib
import socket
import time
from collections.abc import Iterator
from typing import Any

import pytest

import ticketing
from lock_server import serve_locks
from support import FINGERPRINT, PATIENCE, World, hello, settings
from ticketing._backends.dialer import Dialer
from ticketing._core.connection import Phase

SENT_NOTHING = (
    "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, "
    "or else check the port, and any proxy or service mesh that waits for the client's first byte; "
    "if this address is a proxy, the server behind it may be down"
)
STILL_CONNECTING = (
    "; the wait ended while the connection was still being made, so wait longer if the server is "
    "far away"
)


def cluster() -> World:
    return World(settings([f"127.0.0.1:{port}" for port in (1, 2, 3)], fingerprint=FINGERPRINT))


def test_addresses_in_any_order() -> None:
    world = cluster()
    connections = world.connections
    for connection, slot in zip(connections, (0, 2, 1), strict=True):
        world.up(connection, slot=slot)
    world.reply(connections[0], "L", 0, 2)
    world.acquire("k")
    assert world.one()[0] is connections[1]


def test_two_addresses_of_one_slot() -> None:
    world = cluster()
    first, second, _ = world.connections
    second.connected(second.epoch, world.now)
    world.feed(second, hello(1, 0))
    world.up(first)
    world.feed(second, b"\x01")
    assert (first.phase, second.phase) == (Phase.USABLE, Phase.BACKOFF)
    assert "127.0.0.1:2 and 127.0.0.1:1 both have slot 0" in second.failure


def test_a_hint_hurries_the_connections_that_have_never_had_a_hello() -> None:
    world = cluster()
    first, second, third = world.connections
    world.up(first, second)
    for _ in range(6):
        world.cut(second)
        world.cut(third)
        world.pass_time(3.2)
    world.cut(second)
    world.cut(third)
    world.connects.clear()
    world.reply(first, "L", 0, 2)
    world.pass_time(0.1)
    assert [connection for _, connection in world.connects] == [third]


@pytest.mark.parametrize(("seconds", "ending"), [(1, STILL_CONNECTING), (10.05, "")])
def test_a_server_that_does_not_speak_first(seconds: float, ending: str) -> None:
    world = World()
    for connection in world.connections:
        connection.connected(connection.epoch, world.now)
    call = world.ready(seconds)
    world.pass_time(seconds)
    assert (
        str(call.outcome) == f"no server could be reached: 127.0.0.1:5225: {SENT_NOTHING}{ending}"
    )


@pytest.mark.parametrize(("seconds", "has_hint"), [(0.5, False), (5, True)])
def test_only_a_late_close_suggests_tls(seconds: float, has_hint: bool) -> None:
    world = World()
    connection = world.connections[0]
    connection.connected(connection.epoch, world.now)
    world.pass_time(seconds)
    world.cut(connection)
    assert (connection.failure == SENT_NOTHING) == has_hint


def test_silence_replaces_an_older_failure_and_is_reported_once_for_all_nodes() -> None:
    world = cluster()
    for connection in reversed(world.connections):
        world.cut(connection)
    world.pass_time(0.125)
    for connection in world.connections:
        connection.connected(connection.epoch, world.now)
    call = world.ready(1)
    world.pass_time(1)
    assert str(call.outcome).endswith(f"d: 127.0.0.1:1, 127.0.0.1:2, 127.0.0.1:3: {SENT_NOTHING}")


def test_silence_in_a_first_attempt_replaces_the_failure_of_the_other_connection() -> None:
    world = World()
    first, second = world.connections
    world.cut(first)
    second.connected(second.epoch, world.now)
    call = world.ready(1)
    world.pass_time(1)
    assert str(call.outcome).endswith(f"5225: {SENT_NOTHING}{STILL_CONNECTING}")


@pytest.mark.parametrize(
    ("is_cluster", "reason"),
    [
        (False, "node of a cluster; use the cluster's URL, with all its nodes and its fingerprint"),
        (True, "single server; use its address alone, without a fingerprint"),
    ],
)
def test_the_other_mode_is_named_even_while_the_next_attempt_awaits_its_hello(
    is_cluster: bool, reason: str
) -> None:
    world = cluster() if is_cluster else World()
    for connection in world.connections:
        connection.connected(connection.epoch, world.now)
        world.feed(connection, hello() if is_cluster else hello(1, 0))
        world.pass_time(0.125)
        connection.connected(connection.epoch, world.now)
    call = world.ready(1)
    world.pass_time(1)
    address = world.connections[-1].address
    assert str(call.outcome) == f"no server could be reached: {address}: the server is a {reason}"


@pytest.mark.parametrize("blocking", [True, False])
@pytest.mark.parametrize("variable", [None, "TICKETING_URL", "TICKETING_ADDRESSES"])
def test_a_refused_connection_says_if_its_address_is_the_default(
    blocking: bool, variable: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ready() -> None:
        async with ticketing.AsyncBroker.from_env(environment) as broker:
            await broker.ready(1)

    def blocking_ready() -> None:
        with ticketing.Broker.from_env(environment) as broker:
            broker.ready(1)

    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        port = refusing.getsockname()[1]
        monkeypatch.setattr("ticketing._config.environment.PORT_DEFAULT", port)
        scheme = "ticketing://" if variable == "TICKETING_URL" else ""
        environment = {variable: f"{scheme}127.0.0.1:{port}"} if variable else {}
        with pytest.raises(ticketing.NotConnectedError) as failure:
            blocking_ready() if blocking else asyncio.run(ready())

    default = "the default because no URL was given; set TICKETING_URL to your server's URL"
    assert (default in str(failure.value)) == (variable is None)


def test_a_full_server_is_named_even_while_the_next_attempt_awaits_its_hello() -> None:
    world = World()
    for connection in world.connections:
        connection.connected(connection.epoch, world.now)
        world.feed(connection, hello())
        world.cut(connection)
        world.pass_time(0.125)
        connection.connected(connection.epoch, world.now)
    call = world.ready(1)
    world.pass_time(1)
    assert str(call.outcome).endswith("its connection limit or is stopping: check its log")


def test_a_slow_look_up_has_its_own_time_and_is_not_repeated() -> None:
    world = World(resolves=False)
    first, second = world.connections
    call = world.ready(29)
    world.pass_time(29)
    assert "is still being looked up" in str(call.outcome)
    first.looked_up([()], world.now)
    world.up(first)
    world.pass_time(2)
    assert "took more than 30 s" in second.failure
    assert world.look_ups == [first, second]
    second.looked_up([()], world.now)
    world.up(second)


class SilentConnector:
    """Records when sockets begin to connect and when they are closed. None connects."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.begun: list[float] = []
        self.aborted: list[float] = []

    def begin(self, tcp: socket.socket, address: Any, done: object) -> None:
        self.begun.append(self.world.now)

    def abort(self, tcp: socket.socket) -> None:
        self.aborted.append(self.world.now)
        tcp.close()


def test_sixteen_addresses_are_tried_and_each_has_five_seconds() -> None:
    world = World(resolves=False)
    connection = world.connections[0]
    connection.looked_up([(socket.AF_INET, socket.SOCK_STREAM, 0, "", None)] * 20, world.now)
    connector = SilentConnector(world)
    Dialer(world.engine.timers, connection, connector, lambda _: None).advance(world.now)
    world.pass_time(8.8)
    assert connector.begun == [1000 + step / 4 for step in range(16)]
    assert connector.aborted == [at + 5 for at in connector.begun]
    assert "no connection within 5 s" in connection.failure


@contextlib.contextmanager
def dropping() -> Iterator[tuple[str, int]]:
    """Return an address that drops packets, because the backlog of its listener is full."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as listener:
        with socket.create_connection(listener.getsockname()):
            yield listener.getsockname()


@pytest.mark.parametrize("blocking", [True, False])
def test_a_name_whose_first_addresses_do_not_answer(
    blocking: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ready() -> None:
        async with ticketing.AsyncBroker("localhost:1") as broker:
            await broker.ready(PATIENCE)

    with serve_locks() as server, dropping() as silent, socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        working = ("127.0.0.1", int(server.address.split(":")[1]))
        found = [
            (socket.AF_INET, socket.SOCK_STREAM, 0, "", address)
            for address in (silent, refusing.getsockname(), working)
        ]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
        began = time.monotonic()
        if blocking:
            with ticketing.Broker("localhost:1") as broker:
                broker.ready(PATIENCE)
        else:
            asyncio.run(ready())
        assert 0.25 <= time.monotonic() - began < 5
