"""A program ends soon and quietly, and the locks that it has just given up are released."""

import os
import socket
import subprocess
import sys

import pytest

from lock_server import serve_locks
from support import PATIENCE, SOURCES
from ticketing.testing import DevServer

PROGRAM = """
import sys
import ticketing

broker = ticketing.Broker(sys.argv[1])
ticket = broker.acquire("k", wait=5, lease=30)
"""


@pytest.mark.parametrize(
    "end",
    [
        pytest.param("ticket.abandon()", id="abandoned"),
        pytest.param("cycle = [ticket]; cycle.append(cycle); del cycle, ticket", id="dropped"),
    ],
)
def test_the_end_of_a_program(end: str) -> None:
    with serve_locks() as server:
        subprocess.run(
            [sys.executable, "-c", PROGRAM + end, server.address],
            env={**os.environ, "PYTHONPATH": str(SOURCES)},
            check=True,
            timeout=PATIENCE,
        )
        server.expect_free()


def run(program: str) -> subprocess.CompletedProcess[str]:
    """Run a program whose server refuses connections."""
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        url = "ticketing://{}:{}".format(*refusing.getsockname())
        return subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONPATH": str(SOURCES), "TICKETING_URL": url},
            check=True,
            timeout=PATIENCE,
            capture_output=True,
            text=True,
        )


ENDLESS_LOG = """
import logging, threading, time
from ticketing._log import BackgroundLog

class Slow(logging.Handler):
    def emit(self, record):
        threading.main_thread().join()
        time.sleep(0.02)
        print(record.msg, flush=True)
        log.log(logging.WARNING, "late")  # As a broker that reconnects meanwhile.
        if record.msg == "late":
            has_logged_late.set()

logging.getLogger("ticketing").addHandler(Slow())
log, has_logged_late = BackgroundLog(), threading.Event()
for message in "abc":
    log.log(logging.WARNING, message)
"""


def test_the_exit_waits_only_for_the_messages_that_were_queued() -> None:
    assert run(ENDLESS_LOG).stdout.split()[:3] == ["a", "b", "c"]


def test_a_program_that_outlives_its_main_thread_still_logs() -> None:
    worker = "threading.Thread(target=has_logged_late.wait).start()"
    assert run(ENDLESS_LOG + worker).stdout.split()[:4] == ["a", "b", "c", "late"]


OUTLIVING_THE_MODULES = """
import asyncio, os, sys, ticketing

async def hold():
    broker = ticketing.AsyncBroker.from_url({url!r})
    return await broker.acquire("a", wait=15, lease=200)

sys.kept = list(sys.modules.values())  # Python then sets their globals to None, one by one.
os.kept = [ticketing.Broker.from_url({url!r}), asyncio.run(hold())]
"""


def test_brokers_and_tickets_that_outlive_the_modules_end_quietly(
    ticketing_server: DevServer,
) -> None:
    assert "ticketing" not in run(OUTLIVING_THE_MODULES.format(url=ticketing_server.url)).stderr


AFTER_OUR_EXIT_HANDLERS = """
import atexit, logging

@atexit.register
def clean_up():
    log = BackgroundLog()
    log.log(logging.WARNING, "last words")
    log.flush(60)

from ticketing._log import BackgroundLog
"""


def test_a_broker_that_a_later_exit_handler_creates_still_logs() -> None:
    assert "last words" in run(AFTER_OUR_EXIT_HANDLERS).stderr
