"""Plays one program on Lock or AsyncLock. contest.py describes the input and the output."""

import asyncio
import contextlib
import json
import logging
import os
import signal
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from programs import FOREVER_SECONDS, Step
from ticketing import AsyncBroker, Broker, TicketingError
from ticketing.locks import AsyncLock, Lock, LockError


def send(message: object) -> None:
    """Write a line in one system call, so that threads can't mix their lines."""
    os.write(sys.stdout.fileno(), f"{json.dumps(message)}\n".encode())


@contextlib.contextmanager
def reported(step: Step) -> Iterator[dict[str, Any]]:
    """Report a step, whose block sets the outcome. An unexpected error ends the player."""
    report = {"step": step._asdict(), "began": time.monotonic(), "outcome": "done"}
    try:
        yield report
    except (LockError, TicketingError, asyncio.CancelledError, KeyboardInterrupt) as error:
        report["outcome"] = type(error).__name__

    if report["outcome"] is None:  # release() has succeeded.
        report["outcome"] = True
    send(report | {"ended": time.monotonic()})


def begin(lock: Lock | AsyncLock, step: Step) -> Any:
    """Return the outcome of a step, or a coroutine for it."""
    match step.action:
        case _ if step.is_fault:
            send({"fault": step._asdict()})
            return input()
        case "sleep" if isinstance(lock, AsyncLock):
            return asyncio.sleep(step.seconds, "done")
        case "sleep" | "block":
            time.sleep(step.seconds)
            return "done"
        case "deadline":
            return (ticket := lock.ticket) is not None and ticket.valid_before
        case "add" | "extend":
            return lock.extend(step.seconds, replace_ttl=step.action == "extend")
        case _:
            return getattr(lock, step.action)()


@contextlib.contextmanager
def interrupted_after(seconds: float | None) -> Iterator[None]:
    """Cancel a blocking call as Ctrl-C would."""
    if seconds is None:
        yield
        return

    def interrupt(*_: object) -> None:
        if is_running:
            raise KeyboardInterrupt

    is_running = True
    signal.signal(signal.SIGALRM, interrupt)
    try:
        signal.setitimer(signal.ITIMER_REAL, seconds)
        yield
    finally:
        is_running = False
        signal.setitimer(signal.ITIMER_REAL, 0)


def play_blocking(address: str, options: dict[str, Any], steps: list[Step]) -> None:
    """Overlap calls with threads."""
    broker = Broker(address)
    broker.ready(FOREVER_SECONDS)
    lock = Lock(broker, **options)

    def play(step: Step) -> None:
        with reported(step) as report, interrupted_after(step.cancel_after):
            report["outcome"] = begin(lock, step)

    with ThreadPoolExecutor(len(steps)) as pool:
        background = []
        for step in steps:
            if step.overlaps:
                background.append(pool.submit(play, step))
            else:
                play(step)
        for call in background:
            call.result()

    send("end")
    sys.stdin.read()


async def play_async(address: str, options: dict[str, Any], steps: list[Step]) -> None:
    """Overlap calls with tasks. Other steps follow each other without a turn of the event loop."""
    broker = AsyncBroker(address)
    await broker.ready(FOREVER_SECONDS)
    lock = AsyncLock(broker, **options)

    async def play(step: Step) -> None:
        with reported(step) as report:
            outcome = begin(lock, step)
            report["outcome"] = await outcome if asyncio.iscoroutine(outcome) else outcome

    background = []
    for step in steps:
        if step.overlaps:
            background.append(asyncio.create_task(play(step)))
        elif step.cancel_after is None:
            await play(step)
        else:
            call = asyncio.create_task(play(step))
            asyncio.get_running_loop().call_later(step.cancel_after, call.cancel)
            await call
    await asyncio.gather(*background)

    send("end")
    await asyncio.to_thread(sys.stdin.read)


def main() -> None:
    """Play the program in the first argument."""
    logging.getLogger("ticketing").disabled = True  # Most programs lose their lock.
    program = json.loads(sys.argv[1])
    steps = [Step(**step) for step in program["steps"]]
    options = {name: program[name] for name in ("name", "timeout", "lease", "hold_max")}
    options |= {"blocking": program["may_queue"], "thread_local": False}

    if program["adapter"] == "Lock":
        play_blocking(program["address"], options, steps)
    else:
        asyncio.run(play_async(program["address"], options, steps))


if __name__ == "__main__":
    main()
