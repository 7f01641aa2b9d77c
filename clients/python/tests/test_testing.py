"""The helper for the tests of users, with the real server and with programs that misbehave."""

import asyncio
import os
import select
import subprocess
import sys
import sysconfig
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, create_autospec

import pytest

from support import PATIENCE, SOURCES
from ticketing import AsyncBroker, Broker, ClosedError, HoldRefusedError, testing
from ticketing.testing import DevServer, DevServerError

READY = "echo TICKETING_URL=ticketing://s3cr3t-0123456789-abcdef@127.0.0.1:1"


def program(directory: Path, script: str) -> Path:
    """Write a stand-in for the server."""
    directory.mkdir(exist_ok=True)
    path = directory / "ticketing-server"
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path


@pytest.fixture(autouse=True)
def nothing_is_left_running(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    ids: list[int] = []

    class Noted(subprocess.Popen[bytes]):
        def __init__(self, *arguments: Any, **options: Any) -> None:
            super().__init__(*arguments, **options)
            ids.append(self.pid)

    monkeypatch.setattr(subprocess, "Popen", Noted)
    yield
    for process in ids:
        with pytest.raises(ChildProcessError):
            os.waitpid(process, os.WNOHANG)


@pytest.mark.parametrize(
    "is_cluster", [False, pytest.param(True, marks=pytest.mark.ticketing(nodes=3, tls=True))]
)
def test_the_same_lines_work_everywhere(ticketing_server: DevServer, is_cluster: bool) -> None:
    async def in_a_loop() -> int:
        async with AsyncBroker.from_env() as broker:
            async with broker.acquire("order-1234", wait=5, lease=30) as ticket:
                return ticket.token

    with Broker.from_env() as broker:
        with broker.acquire("order-1234", wait=5, lease=30) as ticket:
            first = ticket.token
    assert asyncio.run(in_a_loop()) > first
    assert (broker.domain.fingerprint is not None) is is_cluster
    assert ticketing_server.url.startswith("ticketings://") is is_cluster


def test_long_holds_are_allowed_if_asked_for(ticketing_broker: Broker) -> None:
    with pytest.raises(HoldRefusedError):
        ticketing_broker.acquire("a", wait=5, lease=30, hold_max=60)
    with DevServer(long_holds=True) as server:
        assert server.broker().acquire("a", wait=5, lease=30, hold_max=60).release()


def test_closing_ends_the_brokers_and_the_server() -> None:
    with DevServer() as server:
        broker = server.broker()
        broker.ready(20)
    assert server._process.returncode == 0
    with pytest.raises(ClosedError):
        broker.acquire("a", wait=0, lease=30)
    with pytest.raises(DevServerError, match="closed"):
        server.broker()
    server.close()


def test_the_fixture_restores_the_variables(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TICKETING_TLS", "system")
    monkeypatch.delenv("TICKETING_URL", raising=False)
    pytester.makepyfile(
        """
        import os

        def test_with(ticketing_server):
            assert os.environ["TICKETING_URL"] == ticketing_server.url
            assert "TICKETING_TLS" not in os.environ

        def test_after():
            assert "TICKETING_URL" not in os.environ
            assert os.environ["TICKETING_TLS"] == "system"
        """
    )
    run_tests(pytester, monkeypatch).assert_outcomes(passed=2)


def run_tests(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.RunResult:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(Path(testing.__file__).parents[1]))
    return pytester.runpytest_subprocess("-p", "ticketing.pytest_plugin", "-W", "error")


def test_a_cached_broker_follows_the_fixture(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytester.makepyfile(
        shop="""
        import functools
        from ticketing import Broker

        @functools.cache
        def broker():
            return Broker.from_env()
        """,
        test_shop="""
        import pytest
        from shop import broker
        from ticketing import Broker, ClosedError, TimeoutError
        from ticketing.testing import DevServer

        kept = {}
        other = DevServer()

        def test_first(ticketing_server):
            kept["ticket"] = broker().acquire("seat", wait=0, lease=250)
            with Broker.from_env() as kept["closed"]:
                pass
            kept["elsewhere"] = Broker.from_env({"TICKETING_URL": other.url})

        @pytest.mark.parametrize(
            "_", [1, pytest.param(3, marks=pytest.mark.ticketing(nodes=3, tls=True)), 1]
        )
        def test_later(ticketing_broker, _):
            with broker().acquire("seat", wait=0, lease=30) as ticket:
                assert ticket.domain == ticketing_broker.domain
                assert not kept["ticket"].release()
                with pytest.raises(TimeoutError):
                    ticketing_broker.acquire("seat", wait=0, lease=30)
                assert kept["elsewhere"].acquire("seat", wait=0, lease=30).release()
            with pytest.raises(ClosedError):
                kept["closed"].ready(0)

        def teardown_module():
            for one in (broker(), kept["elsewhere"], other):
                one.close()
        """,
    )
    run_tests(pytester, monkeypatch).assert_outcomes(passed=4)


def run_python(code: str, *arguments: Path) -> subprocess.Popen[bytes]:
    command = [sys.executable, "-c", textwrap.dedent(code), *map(str, arguments)]
    environment = {**os.environ, "PYTHONPATH": str(SOURCES)}
    return subprocess.Popen(command, env=environment, stdin=subprocess.PIPE)


def test_a_server_outlives_its_object_its_thread_and_a_fork() -> None:
    code = """
        import gc, os, sys
        from concurrent.futures import ThreadPoolExecutor
        from ticketing import Broker
        from ticketing.testing import DevServer

        def start():
            server = DevServer()
            server.cycle = server
            return server.url

        with ThreadPoolExecutor() as pool:
            url = pool.submit(start).result()
        gc.collect()
        with DevServer() as second:
            if os.fork() == 0:
                sys.exit()
            os.wait()
            for one in (url, second.url):
                with Broker.from_url(one) as broker, broker.acquire("a", wait=0, lease=30):
                    pass
        """
    with run_python(code) as python:
        assert python.wait(4 * PATIENCE) == 0


def test_the_input_ends_with_a_killed_process_while_its_fork_lives(tmp_path: Path) -> None:
    code = """
        import os, signal, sys
        from ticketing.testing import DevServer

        server = DevServer(program=sys.argv[1])
        if os.fork() == 0:
            sys.stdin.read()
        os.kill(os.getpid(), signal.SIGKILL)
        """
    os.mkfifo(ended := tmp_path / "ended")
    path = program(tmp_path, f'{READY}; read _; echo 1<>"{ended}"')
    with open(ended, "r+b", buffering=0) as news, run_python(code, path):
        assert select.select([news], [], [], PATIENCE)[0]


def test_the_package_comes_before_the_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def found() -> str:
        with DevServer() as server:
            return server.url

    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(tmp_path / "scripts"))
    standard = [path for path in sys.path if not path.endswith("-packages")]
    monkeypatch.setattr(sys, "path", [str(tmp_path / "site"), *standard])
    with pytest.raises(DevServerError, match="cargo install --locked --path crates/server"):
        found()
    for place in ("path", "scripts"):
        program(tmp_path / place, f"echo TICKETING_URL={place}")
        assert found() == place
    program(tmp_path / "user", "echo TICKETING_URL=user")
    (record := tmp_path / "site/ticketing_server-1.dist-info").mkdir(parents=True)
    (record / "RECORD").write_text("../user/ticketing-server,,\n")
    assert found() == "user"


def test_bad_options_are_named(tmp_path: Path) -> None:
    with pytest.raises(DevServerError, match=r"cannot run .*absent.*cargo install"):
        DevServer(program=tmp_path / "absent")
    with pytest.raises(ValueError, match="1, 3 or 5"):
        DevServer(nodes=2)


@pytest.mark.parametrize(
    ("script", "says"),
    [
        ("echo no ports >&2; exit 3", "status 3 .*\nno ports"),
        ("echo s3cr3t; read _", "did not print TICKETING_URL="),
        ("read _", "not ready after 0.2 s"),
    ],
)
def test_a_program_that_fails(
    script: str, says: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if "not ready" in says:
        monkeypatch.setattr(testing, "_START_SECONDS_MAX", 0.2)
    with pytest.raises(DevServerError, match=says) as caught:
        DevServer(program=program(tmp_path, script))
    assert "s3cr3t" not in str(caught.value)


def test_output_never_blocks_the_server(tmp_path: Path) -> None:
    noise = "head -c 1000000 /dev/zero"
    script = f'trap "" TERM; {noise} >&2; {READY}; {noise}; {noise} >&2; read _; exit 0'
    with DevServer(program=program(tmp_path, script)) as server:
        assert "s3cr3t" not in repr(server)
    assert server._process.returncode == 0


def test_a_server_that_stays_is_killed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(testing, "_STOP_SECONDS_MAX", 0.1)
    path = program(tmp_path, f'trap "" TERM; {READY}; exec sleep 60')
    with DevServer(program=path) as server:
        pass
    assert server._process.returncode == -9


def test_a_mock_can_replace_the_broker() -> None:
    broker = create_autospec(Broker, instance=True)
    broker.acquire.return_value.__enter__.return_value.token = 7
    with broker.acquire("a", wait=5, lease=30) as ticket:
        assert ticket.token == 7


def test_a_mock_can_replace_the_async_broker() -> None:
    async def main() -> None:
        broker = create_autospec(AsyncBroker, instance=True)
        broker.acquire.return_value.__aenter__.return_value.token = 7
        async with broker.acquire("a", wait=5, lease=30) as ticket:
            assert ticket.token == 7
        broker.acquire = AsyncMock()
        ticket = await broker.acquire("a", wait=5, lease=30)
        assert await ticket.release()

    asyncio.run(main())
