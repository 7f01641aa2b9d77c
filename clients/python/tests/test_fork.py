"""A blocking broker works in a fork, and nothing in a fork affects the parent's locks."""

import os
import ssl
import subprocess
import sys
from pathlib import Path

import pytest

from scripted import Authority, serve
from support import PATIENCE, SOURCES
from ticketing.testing import DevServer

pytestmark = pytest.mark.skipif(not hasattr(os, "fork"), reason="this platform has no fork")

FORKING = str(Path(__file__).parent / "frameworks/forking_program.py")

BLOCKING = """
import os, signal, sys
import ticketing

def child(broker, ticket):
    for call in (ticket.release, ticket.abandon, lambda: ticket.on_lease_end(print)):
        try:
            call()
        except ticketing.ClosedError as error:
            assert "the ticket belongs to the parent process" in str(error), error
        else:
            sys.exit("no ClosedError")
    with broker, ticket:
        pass

broker = ticketing.Broker(sys.argv[1])
ticket = broker.acquire("k", wait=5, lease=30)
pid = os.fork()
if pid == 0:
    signal.alarm(int(sys.argv[2]))
    child(broker, ticket)
    del ticket, broker
    sys.exit()  # Includes the interpreter's cleanup.
assert os.waitpid(pid, 0)[1] == 0
assert ticket.release()
broker.close()
"""

ASYNCIO = """
import asyncio, os, signal, sys
import ticketing

async def make():
    broker = ticketing.AsyncBroker(sys.argv[1])
    return broker, await broker.acquire("k", wait=5, lease=30)

async def child(broker, ticket):
    for call in (
        lambda: broker.acquire("k", wait=2, lease=1),
        lambda: broker.acquire_set(["k"], wait=2, lease=1),
        lambda: broker.ready(1),
        ticket.release,
    ):
        try:
            await call()
        except ticketing.ClosedError as error:
            assert "create a new one in the child" in str(error), error
        else:
            sys.exit("no ClosedError")
    async with broker, ticket:
        pass

loop = asyncio.new_event_loop()
broker, ticket = loop.run_until_complete(make())
pid = os.fork()
if pid == 0:
    signal.alarm(int(sys.argv[2]))
    asyncio.run(child(broker, ticket))
    del ticket, broker
    os._exit(0)  # asyncio does not support closing the parent's loop in a fork.
assert os.waitpid(pid, 0)[1] == 0
assert loop.run_until_complete(ticket.release())
loop.run_until_complete(broker.close())
loop.close()
"""


@pytest.mark.parametrize("script", [BLOCKING, ASYNCIO], ids=["blocking", "asyncio"])
def test_a_fork_sends_nothing_about_the_locks_of_its_parent(script: str) -> None:
    # fork() warns if there are threads.
    command = [sys.executable, "-W", "error", "-W", "ignore::DeprecationWarning"]
    with (
        serve() as server,
        subprocess.Popen(
            [*command, "-c", script, server.address, str(int(PATIENCE / 2))],
            env={**os.environ, "PYTHONPATH": str(SOURCES)},
            stderr=subprocess.PIPE,
            text=True,
        ) as process,
    ):
        try:
            for _ in range(2):
                server.accept()
            for op in "AR":
                assert server.answer(op, 41).op == op
            _, said = process.communicate(timeout=PATIENCE)
        finally:
            process.kill()
        assert (process.returncode, said) == (0, "")
        for peer in server.peers:
            peer.expect_closed()


OUTLIVED = """
import asyncio, os, signal, sys
import ticketing, uvloop

address, client, authority = sys.argv[1:]

def fork():
    if os.fork():
        os.kill(os.getpid(), signal.SIGKILL)
    os.read(0, 1)  # The test has ended.
    os._exit(0)

async def main():
    broker = ticketing.AsyncBroker(address)
    await asyncio.to_thread(os.read, 0, 1)  # The connections are open.
    fork()

if client == "blocking":
    broker = ticketing.Broker(address, ssl=authority or False)
    os.read(0, 1)
    fork()
loop = (uvloop if client == "uvloop" else asyncio).new_event_loop()
loop.run_until_complete(main())
"""


@pytest.mark.parametrize("client", ["blocking", "blocking-tls", "asyncio", "uvloop"])
def test_the_connections_end_with_their_process_although_a_fork_lives_on(
    client: str, tmp_path: Path
) -> None:
    authority = Authority(tmp_path / "ca") if client == "blocking-tls" else None
    context = authority.server_context(ssl.TLSVersion.TLSv1_3) if authority else None
    arguments = [client.removesuffix("-tls"), str(authority.ca) if authority else ""]
    with (
        serve(context) as server,
        subprocess.Popen(
            [sys.executable, "-W", "ignore", "-c", OUTLIVED, server.address, *arguments],
            env={**os.environ, "PYTHONPATH": str(SOURCES)},
            stdin=subprocess.PIPE,
        ) as process,
    ):
        peers = [server.accept() for _ in range(2)]
        assert process.stdin is not None
        process.stdin.write(b"\n")
        process.stdin.flush()
        for peer in peers:
            peer.expect_closed()


@pytest.mark.ticketing(tls=True)
@pytest.mark.parametrize(
    "case",
    [
        "child_and_grandchild_have_their_own_locks",
        "closing_concerns_one_process",
        "multiprocessing_pool",
        "threads_are_inside_calls",
        "first_calls_come_at_once",
        "fork_waits_for_a_step_of_tls",
        "fork_waits_for_a_look_up",
        "fork_waits_for_a_numeric_look_up",
        "fork_gives_up_on_a_look_up_that_hangs",
        "proof_keeps_the_lock_of_the_interpreter",
        "thread_imports_nothing",
        "daemon_reuses_descriptors",
    ],
)
def test_a_program_that_forks(case: str, ticketing_server: DevServer) -> None:
    run_program(FORKING, case)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists a process's threads")
@pytest.mark.ticketing(tls=True)
def test_a_fork_after_a_look_up_waits_until_the_thread_is_gone(ticketing_server: DevServer) -> None:
    run_program(FORKING, "fork_waits_for_the_exit_of_a_look_ups_thread")


def test_a_greenlet_that_survives_the_fork_does_nothing_there(ticketing_server: DevServer) -> None:
    run_program("-m", "gevent.monkey", FORKING, "greenlet_survives")


def test_a_fork_waits_for_the_look_up_of_a_greenlet(ticketing_server: DevServer) -> None:
    run_program("-m", "gevent.monkey", FORKING, "fork_waits_for_a_look_up")


def test_a_subprocess_of_gevent_does_not_wait_for_a_look_up(ticketing_server: DevServer) -> None:
    run_program("-m", "gevent.monkey", FORKING, "subprocess_does_not_wait_for_a_look_up")


def run_program(*arguments: str) -> None:
    """Run Python, which must succeed without a word on standard error, as must its forks."""
    done = subprocess.run(
        [sys.executable, "-W", "ignore::DeprecationWarning", *arguments],
        env={**os.environ, "PYTHONPATH": str(SOURCES)},
        capture_output=True,
        text=True,
        check=False,
        timeout=4 * PATIENCE,
    )
    assert (done.stderr, done.stdout) == ("", "done\n")
