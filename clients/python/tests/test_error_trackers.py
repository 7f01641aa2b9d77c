"""What an error tracker would upload: the variables of an error's frames, and failed tasks."""

import asyncio
import socket
import traceback
from collections.abc import Callable
from typing import Any

import pytest

from operating import until
from scripted import QuickAsyncBroker
from ticketing import AsyncBroker, Broker, InvalidInputError, Listener

SECRET = "5ec2e7" * 10 + "abcd"
URL = f"ticketing://{SECRET}@127.0.0.1"
KEY = f"-----BEGIN PRIVATE KEY-----\nMIGH{SECRET}\n-----END PRIVATE KEY-----\n"

MISTAKES: dict[str, Callable[[], object]] = {
    "address": lambda: Broker("[no]:1", token=SECRET),
    "URL as address": lambda: Broker(URL),
    "URL": lambda: Broker.from_url(f"{URL}:port"),
    "option": lambda: Broker.from_url(URL, pending_limit=0),
    "mapping": lambda: Broker.from_env({"TICKETING_URL": f"{URL}:port"}),
    "environment": Broker.from_env,
    "token as path": lambda: Broker.from_env({"TICKETING_TOKEN_FILE": SECRET}),
    "key as path": lambda: Broker("127.0.0.1", ssl=KEY),
    "key as path in a variable": lambda: Broker.from_env({"TICKETING_TLS_CA": KEY}),
    "key as bytes": lambda: Broker("127.0.0.1", ssl=SECRET.encode()),  # type: ignore[arg-type]
    "no event loop": lambda: AsyncBroker.from_url(URL),
}


def uploaded(error: BaseException | None) -> str:
    if error is None:
        return ""
    variables = [frame.f_locals for frame, _ in traceback.walk_tb(error.__traceback__)]
    return f"{error} {variables} {uploaded(error.__cause__)} {uploaded(error.__context__)}"


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_failed_constructor_shows_no_secret(
    mistake: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.environ", {"TICKETING_URL": "wrong", "DATABASE_PASSWORD": SECRET})

    with pytest.raises((InvalidInputError, RuntimeError)) as raised:
        MISTAKES[mistake]()
    assert SECRET not in uploaded(raised.value)


@pytest.mark.parametrize("mistake", ["key as path", "key as path in a variable"])
def test_the_error_explains_why_a_path_is_hidden(mistake: str) -> None:
    with pytest.raises(InvalidInputError, match="hidden: looks like PEM text"):
        MISTAKES[mistake]()


def test_the_cause_and_the_programs_own_variables_remain() -> None:
    def fail(order: str) -> None:
        raise LookupError

    try:
        fail("order-1234")
    except LookupError:
        with pytest.raises(InvalidInputError) as raised:
            Broker("127.0.0.1", ssl="absent.pem")

    assert isinstance(raised.value.__cause__, FileNotFoundError)
    assert "order-1234" in uploaded(raised.value)


def test_a_refused_connection_fails_no_task() -> None:
    tasks: list[asyncio.Task[Any]] = []
    reasons: list[str] = []

    class Reasons(Listener):
        def disconnected(self, address: str, reason: str) -> None:
            reasons.append(reason)

    def record(loop: asyncio.AbstractEventLoop, work: Any, **options: Any) -> asyncio.Task[Any]:
        tasks.append(asyncio.Task(work, loop=loop, **options))
        return tasks[-1]

    async def main(port: int) -> None:
        asyncio.get_running_loop().set_task_factory(record)
        async with QuickAsyncBroker(f"127.0.0.1:{port}", listener=Reasons()):
            await asyncio.to_thread(until, lambda: reasons)

    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        asyncio.run(main(refusing.getsockname()[1]))

    assert "Connect call failed" in reasons[0]
    assert [task for task in tasks if not task.cancelled() and task.exception()] == []
