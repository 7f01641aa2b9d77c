"""An interrupted call waits briefly for its withdrawal, because the process may be frozen next."""

import contextlib
import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import ticketing
from lock_server import LockServer, serve_locks
from support import PATIENCE

#: Waits for a lock, and freezes as soon as the call has raised. The broker's thread prints a line
#: and sleeps before it withdraws the request.
PROGRAM = """
import dataclasses, os, signal, sys, time
from ticketing import Broker, Cancellation
from ticketing._core.acquire import AcquireCall
from ticketing._limits import Timing

address, delay, patience = sys.argv[1], float(sys.argv[2]), float(sys.argv[3])

@dataclasses.dataclass(frozen=True)
class Patient(Timing):
    interrupt_flush: float = patience

def late_discard(call, now, discard=AcquireCall.discard):
    os.write(1, b"discarding\\n")
    time.sleep(delay)
    discard(call, now)

AcquireCall.discard = late_discard
if patience:
    Broker._timing = Patient()
cancellation = Cancellation()
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: cancellation.cancel())

broker = Broker(address)
try:
    broker.acquire("k", wait=255, lease=30, cancellation=cancellation)
except BaseException:
    os.kill(os.getpid(), signal.SIGSTOP)
"""
NEVER_SECONDS = 100 * PATIENCE


@contextlib.contextmanager
def waiting(delay: float, patience: float) -> Iterator[tuple[LockServer, subprocess.Popen[bytes]]]:
    """Start PROGRAM behind a holder. With a patience of 0, it keeps the client's own limit."""
    environment = {**os.environ, "PYTHONPATH": str(Path(ticketing.__file__).parents[1])}
    with serve_locks() as server, ticketing.Broker(server.address) as holder:
        command = [sys.executable, "-c", PROGRAM, server.address, str(delay), str(patience)]
        with holder.acquire("k", wait=5, lease=250):
            with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as program:
                try:
                    server.expect("k", 2)
                    yield server, program
                finally:
                    program.kill()
        server.forget("k")


def assert_freezes(program: subprocess.Popen[bytes]) -> None:
    pool = ThreadPoolExecutor(1)
    change = pool.submit(os.waitpid, program.pid, os.WUNTRACED)
    pool.shutdown(wait=False)
    assert os.WIFSTOPPED(change.result(PATIENCE)[1])


def test_the_request_is_withdrawn_although_the_process_freezes_after_the_exception() -> None:
    with waiting(delay=0.05, patience=NEVER_SECONDS) as (server, program):
        program.send_signal(signal.SIGINT)
        assert_freezes(program)
        server.expect("k", 1)


def test_a_stuck_thread_only_delays_the_exception() -> None:
    with waiting(delay=NEVER_SECONDS, patience=0) as (_, program):
        program.send_signal(signal.SIGINT)
        assert_freezes(program)


def test_a_second_signal_ends_the_wait() -> None:
    with waiting(delay=NEVER_SECONDS, patience=NEVER_SECONDS) as (_, program):
        program.send_signal(signal.SIGINT)
        assert program.stdout is not None
        assert select.select([program.stdout], [], [], PATIENCE)[0]  # The first wait has begun.
        program.send_signal(signal.SIGINT)
        assert_freezes(program)


def test_a_cancelled_call_does_not_wait() -> None:
    with waiting(delay=NEVER_SECONDS, patience=NEVER_SECONDS) as (_, program):
        program.send_signal(signal.SIGTERM)
        assert_freezes(program)
