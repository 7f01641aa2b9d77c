"""Tests of the errors as objects: copies, and what they keep alive."""

import asyncio
import gc
import json
import pickle
import weakref
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import ticketing
from scripted import QuickAsyncBroker, QuickBroker, serve
from support import VECTORS, World, settings
from ticketing import RejectedError, RejectionCode, TicketingError

PICKLES = sorted(Path(__file__).with_name("released").glob("*-pickles.json"))


def every_error() -> list[TicketingError]:
    classes = [getattr(ticketing, name) for name in ticketing.__all__ if name.endswith("Error")]
    return [cls(RejectionCode.BAD_KEY) if cls is RejectedError else cls() for cls in classes]


@pytest.mark.parametrize("error", every_error(), ids=lambda error: type(error).__name__)
def test_errors_can_be_pickled(error: TicketingError) -> None:
    copy = pickle.loads(pickle.dumps(error))  # As between the processes of a pool.
    assert type(copy) is type(error)
    assert str(copy) == str(error)
    assert getattr(copy, "code", None) == getattr(error, "code", None)


def test_every_error_says_whether_it_is_retryable() -> None:
    cases = json.loads((VECTORS / "inputs/errors.json").read_text())
    expected = {f"{case['error']}Error": case["retryable"] for case in cases}
    said = {type(error).__name__: error.retryable for error in every_error()}
    assert said == {**expected, "TicketingError": False}


@pytest.mark.parametrize("file", PICKLES, ids=lambda file: file.stem)
def test_errors_and_domains_that_an_earlier_release_pickled_still_load(file: Path) -> None:
    stored = json.loads(file.read_text())
    loaded = [pickle.loads(text.encode("latin-1")) for text in stored.values()]
    assert list(map(repr, loaded)) == list(stored)
    assert {type(error) for error in every_error()} <= set(map(type, loaded))
    assert ticketing.Domain(bytes(range(32))) in loaded


def test_an_earlier_release_finds_the_class_of_a_pickled_domain() -> None:
    assert b"cticketing\nDomain\n" in pickle.dumps(ticketing.Domain(), protocol=0)


@pytest.mark.parametrize(
    ("keys", "end"), [(["é"], 'key "é"'), (['a"', "b\x1b", "c\\"], r'keys "a\"", "b\x1b", "c\\"')]
)
@pytest.mark.parametrize(
    ("op", "text"),
    [("T", "ticketing-server locks shows who holds"), ("B", "its limits; it refused")],
)
def test_timeout_and_busy_name_their_keys(keys: list[str], end: str, op: str, text: str) -> None:
    world = World().up()
    call = world.acquire(*keys)
    connection, request = world.one()
    world.reply(connection, op, request.request_id)
    assert str(call.outcome).endswith(f"{text} the {end}")


@pytest.mark.parametrize("lease", [0, 1.5, 251, 300.5])
def test_only_a_lease_that_is_too_long_names_the_long_hold(lease: float) -> None:
    with pytest.raises(ticketing.InvalidInputError) as refusal:
        World().acquire("k", lease=lease)
    remedy = "; for longer work, ask for a long hold with hold_max" if lease > 250 else ""
    assert str(refusal.value) == f"lease {lease} s: it must be 1 to 250 whole seconds{remedy}"


def test_a_full_broker_names_its_option() -> None:
    world = World(settings(pending_limit=1))
    world.acquire("k")
    assert str(world.acquire("k").outcome).endswith("raise its limit with pending_limit")


def test_a_bad_key_names_the_function_that_makes_a_good_one() -> None:
    with pytest.raises(ticketing.InvalidInputError, match="key_for_name"):
        World().acquire("uploads/Q3 report.pdf")
    assert ticketing.key_for_name("uploads/Q3 report.pdf") == "uploads/Q3%20report.pdf"


class Local:
    """An object in a local variable of a caller, such as a ticket."""


@pytest.fixture
def no_collector() -> Iterator[None]:
    gc.collect()
    gc.disable()
    yield
    gc.enable()


def blocking(fail: Callable[[ticketing.Broker], object]) -> weakref.ref[Local]:
    with serve() as server, QuickBroker(server.address) as broker:
        local = Local()
        with pytest.raises(TicketingError):
            fail(broker)
    return weakref.ref(local)


@pytest.mark.usefixtures("no_collector")
@pytest.mark.parametrize(
    "fail",
    [lambda broker: broker.acquire("k", wait=1, lease=1), lambda broker: broker.ready(0)],
    ids=["acquire", "ready"],
)
def test_a_failed_blocking_call_keeps_no_local_variables(
    fail: Callable[[ticketing.Broker], object],
) -> None:
    assert blocking(fail)() is None


@pytest.mark.usefixtures("no_collector")
@pytest.mark.parametrize(
    "fail",
    [lambda broker: broker.acquire("k", wait=1, lease=1), lambda broker: broker.ready(0)],
    ids=["acquire", "ready"],
)
def test_a_failed_asyncio_call_keeps_no_local_variables(
    fail: Callable[[ticketing.AsyncBroker], Callable[[], None]],
) -> None:
    async def main() -> weakref.ref[Local]:
        with serve() as server:
            async with QuickAsyncBroker(server.address) as broker:
                local = Local()
                with pytest.raises(TicketingError):
                    await fail(broker)  # type: ignore[misc]
        return weakref.ref(local)

    assert asyncio.run(main())() is None


def test_an_error_takes_several_arguments_like_its_base_classes() -> None:
    assert ticketing.ClosedError("closed", 7).args == ("closed", 7)
    refused = ticketing.NotConnectedError(111, "refused")
    assert (refused.errno, refused.strerror) == (111, "refused")
    assert pickle.loads(pickle.dumps(refused)).args == (111, "refused")


@pytest.mark.parametrize(
    ("keys", "beginning"),
    [
        (["ä\u202e"], 'key "ä\\u202e": the rights of this client token do not cover it;'),
        (["b", "a"], 'keys "a", "b": the rights of this client token do not cover all of them;'),
    ],
)
def test_a_refused_key_is_named_with_the_rights(keys: list[str], beginning: str) -> None:
    world = World().up()
    call = world.acquire(*keys)
    connection, request = world.one()
    world.reply(connection, "E", request.request_id, 1)
    error = pickle.loads(pickle.dumps(call.outcome))
    assert error.code is ticketing.RejectionCode.BAD_KEY
    assert str(error).startswith(f"the server refused the {beginning}")
