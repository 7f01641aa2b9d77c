"""The name that a broker sends first on every connection."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from scripted import Peer, serve
from support import PATIENCE, SOURCES, Request, load
from ticketing import AsyncBroker, Broker, InvalidInputError
from ticketing._config.url import parse_url

VARIABLE = "TICKETING_CLIENT_NAME"
URL = "ticketing://localhost"
NAME = Request("R", 1, (b"\nshop",), token=1)


class Idle(Broker):
    """Checks its settings, and connects to nothing."""

    def _start(self) -> None:
        pass


CONSTRUCTORS: list[Callable[..., Broker]] = [
    partial(Idle, "localhost"),
    partial(Idle.from_url, URL),
    Idle.from_env,
    partial(Idle.from_env, {}),
]


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(VARIABLE, raising=False)
    monkeypatch.setenv("PYTHONPATH", str(SOURCES))


def name_of(broker: Broker) -> str:
    return broker._settings.client_name().decode()


def received_name(peer: Peer) -> str:
    request = peer.next()
    assert request.is_client_name
    return request.keys[0][1:].decode()


@pytest.mark.parametrize(
    "case",
    [
        *load("inputs/client-names"),
        {"id": "not Unicode", "value": "shop\udcff", "expect": "invalid"},
        {"id": "cleaned once", "value": "\"'off'\"", "expect": "ok", "name": "'off'"},
    ],
    ids=lambda case: case["id"],
)
def test_vectors(case: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> None:
    value = case["value"]

    def check(create: Callable[[], Broker], source: str) -> None:
        if case["expect"] != "invalid":
            assert name_of(create()) == case.get("name", "")
            return
        with pytest.raises(InvalidInputError, match=f'^{source} .*"off"') as caught:
            create()
        assert not value or value not in str(caught.value)

    for create in CONSTRUCTORS:
        check(partial(create, client_name=value), "client_name")
    check(partial(Idle.from_env, {VARIABLE: value}), VARIABLE)
    monkeypatch.setenv(VARIABLE, value)
    for create in CONSTRUCTORS:
        check(create, VARIABLE)


@pytest.mark.parametrize("variable", ["other", "off", ""])
def test_the_option_wins(variable: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, variable)
    for create in CONSTRUCTORS:
        assert name_of(create(client_name="shop")) == "shop"
    assert name_of(Idle.from_env({VARIABLE: variable}, client_name="shop")) == "shop"
    assert name_of(Idle.from_env({VARIABLE: "shop"})) == "shop"


@pytest.mark.parametrize("value", [False, b"shop"])
def test_other_types_are_refused(value: object) -> None:
    for create in CONSTRUCTORS:
        with pytest.raises(InvalidInputError, match="must be a str"):
            create(client_name=value)


@pytest.mark.parametrize(
    ("host", "script", "expected"),
    [
        ("web-1", "/srv/shop.py", "web-1/42/shop.py"),
        ("€" * 30, "ö" * 30, f"{'€' * 21}/42/{'ö' * 14}"),
        ("h" * 70, "p" * 70, f"{'h' * 64}/42/{'p' * 28}"),
        ("a\udcff", "b\udcff", "a?/42/b?"),
        (None, None, "-/42/-"),
    ],
)
def test_the_default(host: str | None, script: str | None, expected: str) -> None:
    def gethostname() -> str:
        if host is None:
            raise OSError
        return host

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(socket, "gethostname", gethostname)
        patch.setattr(sys, "executable", None)
        patch.setattr(
            "ticketing._config.client_name.os",
            SimpleNamespace(environ={}, getpid=lambda: 42, path=os.path),
        )
        patch.delitem(sys.modules, "__mp_main__", raising=False)
        patch.setitem(sys.modules, "__main__", SimpleNamespace(__file__=script))
        assert name_of(Idle("localhost")) == expected


PRINT_PROGRAM = """
from ticketing._config.client_name import choose_client_name
print(choose_client_name(None)().decode().split("/", 2)[2])
"""
SET_TITLE = "import sys; sys.argv[0] = ' '.join(sys.argv)"
SPAWN = """
if __name__ == "__main__":
    import multiprocessing
    multiprocessing.get_context("spawn").Process().start()
"""


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["shop/job.py"], ["job.py"]),
        (["shop/"], ["shop"]),
        (["-m", "shop"], ["shop"] * 2),
        (["-Wmodule", "-umshop.job"], ["shop.job"] * 2),
        (["shop/spawning.py"], ["spawning.py"] * 2),
        (["-c", PRINT_PROGRAM], [Path(sys.executable).name]),
    ],
)
def test_the_program(arguments: list[str], expected: list[str], tmp_path: Path) -> None:
    package = tmp_path / "shop"
    package.mkdir()
    (package / "__init__.py").write_text(PRINT_PROGRAM)
    (package / "__main__.py").write_text(PRINT_PROGRAM)
    (package / "job.py").write_text(SET_TITLE + PRINT_PROGRAM)
    (package / "spawning.py").write_text(PRINT_PROGRAM + SPAWN)
    command = [sys.executable, *arguments, "-m", "a/secret"]
    output = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=PATIENCE)
    assert output.splitlines() == expected


def test_the_title_that_a_launcher_gives_is_not_the_program() -> None:
    command = [f"{sys.executable} --password=secret", "-c", PRINT_PROGRAM]
    output = subprocess.check_output(
        command, executable=sys.executable, text=True, timeout=PATIENCE
    )
    assert output.strip() in ("-", Path(sys.executable).name)


FORK = """
import os, sys, ticketing
with ticketing.Broker(sys.argv[1]) as broker:
    input()
    if os.fork():
        os.wait()
    else:
        print(os.getpid(), flush=True)
        broker.ready(20)
        sys.stdin.read()
"""


def test_a_fork_sends_its_own_process_id() -> None:
    variables = dict(os.environ)
    with serve() as server:
        command = [sys.executable, "-c", FORK, server.address]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, bufsize=0, stdin=pipe, stdout=pipe, env=variables) as parent:
            assert parent.stdin is not None
            assert parent.stdout is not None
            names = [received_name(server.accept()) for _ in range(2)]
            parent.stdin.write(b"\n")
            names += [received_name(server.accept()) for _ in range(2)]
            child = int(parent.stdout.readline())
    assert [int(name.split("/")[1]) for name in names] == [parent.pid] * 2 + [child] * 2


def test_the_renewal_thread_sends_the_same_name() -> None:
    def grant() -> None:
        assert [server.accept().next() for _ in range(2)] == [NAME] * 2
        server.answer("A", 7)
        server.answer("G")

    async def main() -> None:
        async with AsyncBroker(server.address, client_name="shop") as broker:
            granting = asyncio.create_task(asyncio.to_thread(grant))
            ticket = await broker.acquire("k", wait=PATIENCE, lease=6, hold_max=600)
            await granting
            # This blocks the loop, so only the renewal thread can connect.
            assert server.accept().next() == NAME
        ticket.abandon()

    with serve() as server:
        asyncio.run(main())


def test_a_broker_keeps_its_name_when_it_moves_to_the_server_of_the_next_test() -> None:
    with serve() as first, serve() as second, Broker(first.address, client_name="shop") as broker:
        broker._move_to(parse_url(f"ticketing://{second.address}"))
        assert second.accept().next() == NAME
