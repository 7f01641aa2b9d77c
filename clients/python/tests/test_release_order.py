"""However a program gives up a lock, its next try finds the key free."""

import asyncio
import signal
import threading
from collections.abc import Callable

import pytest

from ticketing import AsyncBroker, AsyncTicket, Broker

pytestmark = pytest.mark.usefixtures("ticketing_server")


def abandon(tickets: list[AsyncTicket]) -> None:
    tickets[0].abandon()


def abandon_in_a_thread(tickets: list[AsyncTicket]) -> None:
    thread = threading.Thread(target=tickets[0].abandon)
    thread.start()
    thread.join()


def abandon_in_a_signal_handler(tickets: list[AsyncTicket]) -> None:
    before = signal.signal(signal.SIGINT, lambda *_: tickets[0].abandon())
    try:
        signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, before)
    assert tickets[0]._release is None, "a handler may have interrupted the engine"


def drop(tickets: list[AsyncTicket]) -> None:
    with pytest.warns(RuntimeWarning, match="dropped"):
        tickets.clear()


@pytest.mark.parametrize(
    "give_up", [abandon, abandon_in_a_thread, abandon_in_a_signal_handler, drop]
)
def test_a_try_in_the_same_step_of_the_loop(give_up: Callable[[list[AsyncTicket]], None]) -> None:
    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            tickets = [await broker.acquire("k", wait=20, lease=200)]
            token = tickets[0].token
            give_up(tickets)
            async with broker.acquire("k", wait=0, lease=200) as ticket:
                assert ticket.token > token

    asyncio.run(main())


@pytest.mark.parametrize("is_in_release", [False, True])
def test_a_try_after_a_cancelled_block(is_in_release: bool) -> None:
    async def cancelled_block(ticket: AsyncTicket) -> None:
        task = asyncio.current_task()
        assert task is not None
        async with ticket:
            task.cancel()
            if not is_in_release:
                await asyncio.sleep(0)

    async def main() -> None:
        async with AsyncBroker.from_env() as broker:
            first = await broker.acquire("k", wait=20, lease=200)
            with pytest.raises(asyncio.CancelledError):
                await cancelled_block(first)
            async with broker.acquire("k", wait=0, lease=200) as ticket:
                assert ticket.token > first.token

    asyncio.run(main())


def test_a_blocking_try(ticketing_broker: Broker) -> None:
    first = ticketing_broker.acquire("k", wait=20, lease=200)
    first.abandon()
    with ticketing_broker.acquire("k", wait=0, lease=200) as ticket:
        assert ticket.token > first.token
