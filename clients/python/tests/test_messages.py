"""An error says what the client knows, and leaves out the causes that it can rule out."""

import asyncio
import contextlib
import pickle
from datetime import timedelta
from decimal import Decimal
from typing import Any

import pytest

import ticketing
from lock_server import serve_locks
from operating import until
from support import FINGERPRINT, World, hello, settings
from ticketing._adapting import TimeLimit
from ticketing._config.settings import check_terms
from ticketing._core.lease import Grant

TOKEN = "a token that no message shows"
OVERRUN = "ended before the work did, so another client may have held the key"


def text(error: object) -> str:
    """Return an error's message, as another process would see it."""
    return str(pickle.loads(pickle.dumps(error)))


def answer(world: World, op: str, value: int = 0) -> None:
    connection, request = world.one()
    world.reply(connection, op, request.request_id, value)


@pytest.mark.parametrize(
    ("token", "is_cluster", "beginning"),
    [
        (None, False, "the server needs a token, and none was given; put it in the URL"),
        (None, True, "the cluster needs a token, and none was given, or it has a different finger"),
        (TOKEN, False, "127.0.0.1:5225 refused the token; check that it is this server's client"),
        (TOKEN, True, "the cluster refused the token, or has a different fingerprint; check both"),
    ],
)
def test_a_refused_handshake(token: str | None, is_cluster: bool, beginning: str) -> None:
    cluster = {"addresses": ["127.0.0.1"] * 3, "fingerprint": FINGERPRINT} if is_cluster else {}
    world = World(settings(token=token, **cluster))
    connection = world.connections[0]
    connection.connected(connection.epoch, world.now)
    world.feed(connection, (hello(1, 0) if is_cluster else hello()) + b"\x00")

    call = world.ready(1)
    world.pass_time(1)
    assert text(call.outcome).startswith(beginning)
    assert connection.failure == text(call.outcome).replace("127.0.0.1:5225", "the server")
    assert TOKEN not in connection.failure


def hold_of_40_seconds(world: World) -> Grant:
    call = world.acquire("k", lease=30, hold_max=40)
    answer(world, "A", 41)
    answer(world, "G")
    world.pass_time(10)
    assert call.grant is not None
    return call.grant


@pytest.mark.parametrize("is_answered", [True, False])
def test_a_lost_hold_is_not_blamed_on_hold_max_although_that_has_passed(is_answered: bool) -> None:
    world = World().up()
    hold = hold_of_40_seconds(world)
    if is_answered:
        answer(world, "N")
    world.pass_time(60)
    assert text(hold.overrun()).startswith(f"the long hold {OVERRUN}; a renewal failed or an")


@pytest.mark.parametrize(
    ("keys", "is_adapted", "ending"),
    [
        (["a;", 'b"'], False, r's "a;", "b\""; ask for a longer lease'),
        (["k"], True, ' "k"; if the work needs more time, '),
    ],
)
def test_a_late_block_names_its_keys(
    ticketing_broker: ticketing.Broker, keys: list[str], is_adapted: bool, ending: str
) -> None:
    ticket = ticketing_broker.acquire_set(keys, wait=5, lease=2)
    if is_adapted:
        TimeLimit(ticket, 0)

    with pytest.raises(ticketing.LeaseEndedError) as loss, ticket:
        until(lambda: ticket.remaining <= 0)
    assert OVERRUN + ending in text(loss.value)


def test_the_general_error_names_every_way_in_which_a_lock_ends() -> None:
    assert text(ticketing.LeaseEndedError()) == (
        f"the lease {OVERRUN}; if the work needs more time, ask for a longer lease or hold; "
        "if a long hold ended early, a renewal failed or an operator freed it, so look for the key "
        "in the server's log"
    )


@pytest.mark.parametrize("name", ["wait", "lease", "budget", "hold_max", "wait_max"])
@pytest.mark.parametrize("value", ["30", timedelta(seconds=30), [30]])
def test_a_time_that_is_not_a_number(name: str, value: object) -> None:
    times: dict[str, Any] = {"wait": Decimal(5), "lease": 30, "budget": 0, name: value}
    with pytest.raises(ticketing.InvalidInputError) as refusal:
        check_terms(**times)
    assert text(refusal.value) == f"{name} must be a number of seconds, not {type(value).__name__}"


def test_an_asyncio_acquire_does_not_pass_for_a_blocking_context_manager() -> None:
    """Containers such as svcs would call its __exit__, and so never release the lock."""

    async def main(address: str) -> None:
        async with ticketing.AsyncBroker(address) as broker:
            acquire = broker.acquire("k", wait=5, lease=30)
            async with acquire:
                assert not isinstance(acquire, contextlib.AbstractContextManager)

    with serve_locks() as server:
        asyncio.run(main(server.address))
