"""The client in real frameworks. Each runs a program of the folder frameworks."""

import contextlib
import os
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from celery import Celery
from celery_queue import QUEUE

from lock_server import LockServer, serve_locks
from scripted import QuickBroker
from support import PATIENCE, SOURCES
from ticketing import Broker, TimeoutError

PROGRAMS = Path(__file__).parent / "frameworks"
MODULE = (sys.executable, "-m")


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))  # For gunicorn's control socket.
    monkeypatch.setenv("PYTHONPATH", f"{PROGRAMS}{os.pathsep}{SOURCES}")


@pytest.fixture
def locks(monkeypatch: pytest.MonkeyPatch) -> Iterator[LockServer]:
    with serve_locks() as server:
        monkeypatch.setenv("LOCK_SERVER", server.address)
        yield server


@contextlib.contextmanager
def running(*arguments: str, inherited: tuple[int, ...] = ()) -> Iterator[None]:
    """Run a program, which must end soon when it is asked to."""
    with subprocess.Popen(arguments, pass_fds=inherited) as process:
        try:
            yield
            process.terminate()
            process.wait(PATIENCE)
        finally:
            process.kill()


@contextlib.contextmanager
def listener() -> Iterator[tuple[int, str]]:
    """Return the descriptor and the URL of a socket that accepts connections from now on."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.fileno(), "http://{}:{}".format(*server.getsockname())


def get(url: str, body: bytes | None = None) -> str:
    with urllib.request.urlopen(url, body, timeout=PATIENCE) as response:
        text: str = response.read().decode()
        return text


def test_fastapi_on_uvloop(
    locks: LockServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with listener() as (descriptor, url), ThreadPoolExecutor() as pool:
        arguments = ["--fd", str(descriptor), "--loop", "uvloop", "--log-level", "warning"]
        with running(*MODULE, "uvicorn", "fastapi_app:app", *arguments, inherited=(descriptor,)):
            with urllib.request.urlopen(f"{url}/stream", timeout=PATIENCE) as stream:
                assert stream.readline() == b"uvloop\n"
                locks.expect("order", 1)
            locks.expect_free()

            with QuickBroker(locks.address) as broker, broker.acquire("seat-7", wait=5, lease=30):
                sales = [pool.submit(get, f"{url}/seats/7", b"") for _ in range(2)]
                locks.expect("seat-7", 3)
            assert sorted(sale.result() for sale in sales) == ["false", "true"]


def check_workers(url: str, broker: Broker) -> None:
    """Check that two workers of wsgi_app in turn use its broker, and leave its lock alone."""
    workers: set[str] = set()
    end = time.monotonic() + PATIENCE
    with ThreadPoolExecutor() as pool:
        workers.update(pool.map(get, [url] * 3))
    while len(workers) < 2:  # The first worker ends after a few requests.
        assert time.monotonic() < end
        workers.add(get(url))
    assert all(worker.isdigit() for worker in workers)
    with pytest.raises(TimeoutError):
        broker.acquire("master", wait=0, lease=1)


@pytest.mark.ticketing(tls=True)
@pytest.mark.parametrize(
    ("kind", "python"),
    [
        ("sync", MODULE),
        ("gthread", MODULE),
        ("gevent", MODULE),
        ("gevent", (*MODULE, "gevent.monkey", "--module")),
    ],
    ids=["sync", "gthread", "gevent-patches-the-worker", "gevent-patches-the-master"],
)
def test_gunicorn_with_preload(
    kind: str, python: tuple[str, ...], ticketing_broker: Broker
) -> None:
    with listener() as (descriptor, url):
        arguments = ["--preload", "--worker-class", kind, "--bind", f"fd://{descriptor}"]
        arguments += ["--max-requests", "5", "--threads", "3" if kind == "gthread" else "1"]
        with running(*python, "gunicorn", "wsgi_app:app", *arguments, inherited=(descriptor,)):
            check_workers(url, ticketing_broker)


@pytest.mark.ticketing(tls=True, long_holds=True)
@pytest.mark.usefixtures("ticketing_server")
@pytest.mark.parametrize("mode", ["normal", "all"])
def test_a_fork_cannot_interrupt_an_import_because_no_thread_imports(
    mode: str, tmp_path: Path
) -> None:
    program = [sys.executable, "-X", f"lazy_imports={mode}", "-m", "importing_program"]
    assert subprocess.check_output(program, cwd=tmp_path, text=True, timeout=3 * PATIENCE) == ""


@pytest.mark.ticketing(tls=True)
@pytest.mark.parametrize(
    "options",
    [("--module", "wsgi_app:app", "--py-call-uwsgi-fork-hooks"), ("--module", "uwsgi_app:app")],
    ids=["with-fork-hooks", "without"],
)
def test_uwsgi(options: tuple[str, ...], ticketing_broker: Broker) -> None:
    with listener() as (descriptor, url):
        arguments = ["--master", "--processes", "2", "--enable-threads", "--die-on-term"]
        arguments += ["--http-socket", f"fd://{descriptor}", *options]
        with running("uwsgi", *arguments, inherited=(descriptor,)):
            check_workers(url, ticketing_broker)


def test_celery_with_a_prefork_pool_and_soft_time_limits(
    locks: LockServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    client = Celery(**QUEUE)
    with running(*MODULE, "celery", "--app", "celery_app", "worker", "--concurrency", "1"):
        with QuickBroker(locks.address) as broker, broker.acquire("order", wait=5, lease=30):
            assert client.send_task("celery_app.work", ["order"]).get(PATIENCE) == "too late"
            locks.expect("order", 1)
            assert client.send_task("celery_app.work", ["another"]).get(PATIENCE) == "done"


def test_gevent(locks: LockServer) -> None:
    program = [sys.executable, "-m", "gevent.monkey", str(PROGRAMS / "gevent_program.py")]
    subprocess.run(program, check=True, timeout=PATIENCE)
    locks.expect_free()


@pytest.mark.usefixtures("ticketing_server")
@pytest.mark.parametrize("patches_selectors", [True, False])
def test_gevent_without_its_threads(patches_selectors: bool) -> None:
    program = (
        f"from gevent import monkey; monkey.patch_all(thread=False, select={patches_selectors})\n"
        f"import ticketing; ticketing.Broker.from_env().ready({PATIENCE})"
    )
    done = subprocess.run(
        [sys.executable, "-c", program],
        capture_output=True,
        text=True,
        check=False,
        timeout=3 * PATIENCE,
    )
    assert ("patch_all() without thread=False" in done.stderr) is patches_selectors
    assert bool(done.returncode) is patches_selectors
