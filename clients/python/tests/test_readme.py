"""The examples of the READMEs in a user's surroundings. Other checks run them against a server."""

import asyncio
import re
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import pytest

import ticketing
from support import PATIENCE, SOURCES

EXAMPLE = re.compile(r"^<!-- run[^:]*: (\S+): [^\n]*\n+```python\n(.*?)^```$", re.M | re.S)
PAGES = "".join((SOURCES.parent / page).read_text() for page in ("README.md", "adapters/README.md"))
EXAMPLES: dict[str, str] = dict(EXAMPLE.findall(PAGES))


def test_the_only_excerpt_is_from_the_tested_fastapi_application() -> None:
    (excerpt,) = set(re.findall(r"```python\n(.*?)```", PAGES, re.S)) - set(EXAMPLES.values())
    assert excerpt in (SOURCES.parent / "tests/frameworks/fastapi_app.py").read_text()


def test_the_examples_pass_mypy(tmp_path: Path) -> None:
    for name, code in EXAMPLES.items():
        (tmp_path / name).write_text(code)
    # With our strict settings, and the cache of our own type check.
    subprocess.run(
        [sys.executable, "-m", "mypy", *tmp_path.iterdir()], cwd=SOURCES.parent, check=True
    )


def test_work_in_a_thread_keeps_its_lock_when_the_request_is_cancelled(
    ticketing_broker: ticketing.Broker,
) -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    def pay(_text: str) -> None:
        has_begun.set()
        may_end.wait(PATIENCE)

    async def main() -> None:
        request = asyncio.create_task(example["handle_request"](ticketing_broker))
        assert await asyncio.to_thread(has_begun.wait, PATIENCE)
        request.cancel()
        await asyncio.wait([request])
        with pytest.raises(ticketing.TimeoutError):
            ticketing_broker.acquire("order-1234", wait=0, lease=30)
        may_end.set()

    example: dict[str, Any] = {}
    exec(EXAMPLES["in_thread.py"], example)
    example["print"] = pay
    asyncio.run(main())
    assert ticketing_broker.acquire("order-1234", wait=0, lease=30).release()


def test_the_long_hold_stops_although_the_callback_is_late(monkeypatch: pytest.MonkeyPatch) -> None:
    def pause(text: str) -> None:
        steps.append(text)
        ticket.remaining = 0

    steps: list[str] = []
    from_env = MagicMock()
    ticket = from_env().__enter__().acquire().__enter__()
    ticket.remaining = 30
    monkeypatch.setattr(ticketing.Broker, "from_env", from_env)

    exec(EXAMPLES["hold.py"], {"print": pause})
    assert len(steps) == 1


def test_parallel_work_keeps_its_lock_when_one_task_fails(
    ticketing_broker: ticketing.Broker,
) -> None:
    async def ship(item: str, _token: int) -> None:
        if item == "book":
            raise LookupError(item)
        with pytest.raises(ticketing.TimeoutError):
            await asyncio.to_thread(ticketing_broker.acquire, "order-1234", wait=1, lease=30)
        shipped_under_lock.append(item)

    shipped_under_lock: list[str] = []
    example: dict[str, Any] = {}
    exec(EXAMPLES["parallel.py"], example)
    example["ship"] = ship

    with pytest.raises(LookupError, match="book"):
        asyncio.run(example["main"]())
    assert shipped_under_lock == ["lamp"]
    assert ticketing_broker.acquire("order-1234", wait=0, lease=30).release()


@pytest.mark.usefixtures("ticketing_server")
def test_the_redis_style_lock_fails_if_it_ends_during_the_work() -> None:
    def work(text: str) -> None:
        while "fencing token" in text and example["lock"].owned():
            time.sleep(0.02)

    example: dict[str, Any] = {"print": work}
    with pytest.raises(SystemExit, match="not held to the end"):
        exec(EXAMPLES["lock.py"].replace("timeout=30", "timeout=1"), example)
