"""Runs one program behind a proxy, while a directly connected rival waits for its key.

Each program runs in its own process, the player, so that it can be paused. The player gets the
program as JSON in its argument, and prints lines of JSON:

- the fields of a `Call`, after each step;
- `{"fault": step}`, after which it blocks until it reads the line `done`;
- `"end"`, once all its calls have returned. Its broker runs on until its input is closed.
"""

import contextlib
import json
import signal
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from programs import Program, Step
from promises import Call
from proxy import Proxy
from ticketing import Broker, TicketingError
from ticketing.testing import DevServer

HERE = Path(__file__).resolve().parent
REDLOCK_PLAYER = HERE.parents[1] / "clients/javascript/test/support/redlock-player.mjs"
#: When a player counts as hanging, or a lock as never ending. Few programs need a tenth of it.
PATIENCE_SECONDS = 300
RIVAL_LEASE_SECONDS = 250


class History(NamedTuple):
    """What has happened in a contest."""

    calls: list[Call]
    #: A time just after the rival's grant. None if it had none, as when the acquire has failed.
    rival_at: float | None
    #: Why the contest could not be finished.
    error: str | None = None


def contest(program: Program, server: DevServer, rival: Broker) -> History:
    """Run a program until it has ended and the rival has had the key."""
    key = uuid.uuid4().hex
    calls = []
    grant = None
    with (
        ThreadPoolExecutor(1) as pool,
        Proxy(server) as proxy,
        _player(program, key, proxy) as player,
    ):
        try:
            for call in _calls(player, proxy):
                calls.append(call)
                if call.step.action in ("acquire", "using") and call.outcome is True:
                    grant = pool.submit(_wait_for_key, rival, key)
            rival_at = None if grant is None else grant.result()
        except EOFError:
            return History(calls, None, "the player has crashed, or a call never returned")
        except TicketingError as error:
            return History(calls, None, f"the rival never got the key: {error}")

        return History(calls, rival_at, "the player has crashed" if player.poll() else None)


def _wait_for_key(rival: Broker, key: str) -> float:
    ticket = rival.acquire(key, wait_max=PATIENCE_SECONDS, lease=RIVAL_LEASE_SECONDS)
    # A slow machine makes this time later, which can hide a fault but never invent one.
    granted_by = time.monotonic()
    ticket.abandon()
    return granted_by


@contextlib.contextmanager
def _player(program: Program, key: str, proxy: Proxy) -> Iterator[subprocess.Popen[str]]:
    steps = [step._asdict() for step in program.steps]
    text = json.dumps(program._asdict() | {"steps": steps, "name": key, "address": proxy.address})
    if program.adapter == "redlock":
        command = ["node", str(REDLOCK_PLAYER), text]
    else:
        command = [sys.executable, str(HERE / "player.py"), text]

    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as player:
        watchdog = threading.Timer(PATIENCE_SECONDS, player.kill)
        watchdog.start()
        try:
            yield player
        finally:
            watchdog.cancel()
            player.kill()


def _calls(player: subprocess.Popen[str], proxy: Proxy) -> Iterator[Call]:
    """Yield the player's calls, and cause the faults that it asks for."""
    assert player.stdout is not None
    for message in map(json.loads, player.stdout):
        if message == "end":
            return
        if "fault" in message:
            _cause(Step(**message["fault"]), player, proxy)
            print("done", file=player.stdin, flush=True)
        else:
            yield Call(Step(**message.pop("step")), **message)
    raise EOFError


def _cause(fault: Step, player: subprocess.Popen[str], proxy: Proxy) -> None:
    match fault.action:
        case "cut":
            proxy.cut(fault.seconds)
        case "silence requests":
            proxy.requests.silence(fault.seconds)
        case "silence answers":
            proxy.answers.silence(fault.seconds)
        case "delay requests":
            proxy.requests.delay_seconds = fault.seconds
        case "delay answers":
            proxy.answers.delay_seconds = fault.seconds
        case "pause":
            player.send_signal(signal.SIGSTOP)
            time.sleep(fault.seconds)
            player.send_signal(signal.SIGCONT)
        case _:
            raise ValueError(f"the fault {fault.action!r} is unknown; add it to contest.py")
