"""What an operator does to a test's server, and waiting for the effect."""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support import PATIENCE


@pytest.fixture(autouse=True)
def server_directory(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Have the test's server put its admin socket where force_release() finds it."""
    with tempfile.TemporaryDirectory() as directory:
        monkeypatch.setenv("TMPDIR", directory)
        yield


def force_release(key: str, token: int) -> None:
    (admin,) = filter(Path.is_socket, Path(os.environ["TMPDIR"]).glob("ticketing*/**/*"))
    command = ["ticketing-server", "release", key, "--token", str(token)]
    subprocess.run([*command, "--admin-socket", admin], check=True, timeout=PATIENCE)


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 3 * PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)
