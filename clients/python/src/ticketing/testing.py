"""Starts a real, temporary server for your tests.

    with DevServer() as server:
        assert sell_seat(server.broker(), "A12")

With pytest, use the fixtures ticketing_server and ticketing_broker.
"""

import contextlib
import importlib.metadata
import os
import queue
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import threading
from types import TracebackType
from typing import IO, Final

from . import _limits as limits
from ._api.blocking import Broker
from ._backends.fork import Owner
from ._config.environment import URL
from ._listener import Listener

__all__ = ["DevServer", "DevServerError"]

_PROGRAM: Final = "ticketing-server"
_START_SECONDS_MAX = 30.0
_STOP_SECONDS_MAX = 5.0
#: Limit on the first line of the server's output, and on each later read.
_LINE_SIZE_BYTES_MAX: Final = 64 << 10
#: How much of the end of the server's standard error is quoted in a DevServerError.
_LOG_SIZE_BYTES_MAX: Final = 16 << 10


class DevServerError(RuntimeError):
    """The test server wasn't found, didn't start, or was used after close()."""


class DevServer:
    """Runs `ticketing-server dev` on free loopback ports until it is closed or Python ends.

    The server keeps running if this object is garbage-collected. A forked child neither stops the
    server nor keeps it alive.
    """

    def __init__(
        self,
        *,
        nodes: int = 1,
        tls: bool = False,
        long_holds: bool = False,
        program: str | os.PathLike[str] | None = None,
    ) -> None:
        """Start the server, and wait until it grants locks.

        Args:
            nodes: 1 for a single server, 3 or 5 for a cluster.
            tls: whether clients connect with TLS.
            long_holds: whether acquires may have hold_max.
            program: the path of the server's executable. By default, it comes from the installed
                ticketing-server package, or else from the PATH.

        Raises:
            DevServerError: the server wasn't found, exited, or wasn't ready within 30 s.
            ValueError: nodes is invalid.

        """
        if nodes not in (1, 3, 5):
            raise ValueError(f"nodes {nodes!r}: it must be 1, 3 or 5")

        path = _find_program() if program is None else os.fspath(program)
        command = [path, "dev", "--stop-with-input"]
        command += ["--nodes", str(nodes)] if nodes != 1 else []
        command += ["--tls"] if tls else []
        command += ["--long-holds"] if long_holds else []

        self._owner = Owner()
        self._brokers: list[Broker] = []

        # Send the server's stderr to a file, because a full pipe would block the server.
        with tempfile.TemporaryFile() as log:
            try:
                self._process = subprocess.Popen(
                    command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log
                )
            except OSError as error:
                raise DevServerError(f"cannot run {path}: {error.strerror}; {_REMEDY}") from error
            _RUNNING.add(self)

            try:
                line = self._first_line()
            except BaseException:
                self.close()
                raise
            if line is None or not line.startswith(f"{URL}="):
                self.close()
                raise DevServerError(f"`{path} dev` {self._failure(line)}:\n{_end_of(log)}")

        self._url = line.removeprefix(f"{URL}=").rstrip()

    @property
    def url(self) -> str:
        """The server's URL, for from_url() or TICKETING_URL. It may contain a client token."""
        return self._url

    def broker(
        self,
        *,
        pending_limit: int = limits.PENDING_LIMIT_DEFAULT,
        listener: Listener | None = None,
    ) -> Broker:
        """Return a new broker, which is closed with the server.

        With asyncio, write `async with AsyncBroker.from_url(server.url) as broker`.
        """
        if self._process.returncode is not None:
            raise DevServerError("the server is closed; start a new one")

        broker = Broker.from_url(self._url, pending_limit=pending_limit, listener=listener)
        self._brokers.append(broker)
        return broker

    def close(self) -> None:
        """Close the brokers from broker() and stop the server. Does nothing in a forked child."""
        if not self._owner.is_current():
            return
        try:
            while self._brokers:
                self._brokers.pop().close()
        finally:
            self._stop()

    def __enter__(self) -> DevServer:
        return self

    def __exit__(
        self,
        exc_type: type[BaseException] | None,
        exc: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def _first_line(self) -> str | None:
        """Return the server's first line of output, "" if it closed stdout, or None on timeout."""
        lines: queue.Queue[bytes] = queue.Queue()
        # Read in a thread, because Windows can't wait for a pipe with a timeout.
        threading.Thread(
            target=_read_output, args=(self._process.stdout, lines), name=_PROGRAM, daemon=True
        ).start()

        try:
            line = lines.get(timeout=_START_SECONDS_MAX)
        except queue.Empty:
            return None

        # Let the server exit by itself, so that our signal doesn't replace its exit status.
        if not line:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(_STOP_SECONDS_MAX)
        return line.decode(errors="replace")

    def _failure(self, line: str | None) -> str:
        if line is None:
            return f"is not ready after {_START_SECONDS_MAX:g} s"
        if line:
            return f"did not print {URL}= first; check that it is the right program"
        return f"ended with status {self._process.returncode} before it was ready"

    def _stop(self) -> None:
        process = self._process
        assert process.stdin is not None
        process.stdin.close()
        _RUNNING.discard(self)

        # On Windows, terminate() would kill the server before it has cleaned up.
        if sys.platform != "win32":
            process.terminate()
        try:
            process.wait(_STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


#: Keeps running servers referenced. Otherwise the garbage collector would close a server's stdin,
#: which stops the server while its URL may still be in use.
_RUNNING: Final[set[DevServer]] = set()


def _close_copies_of_inputs() -> None:
    """Close the servers' stdin in a forked child, so that they still stop if the parent dies."""
    for server in _RUNNING:
        assert server._process.stdin is not None
        server._process.stdin.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_copies_of_inputs)

_REMEDY: Final = (
    "install it with `cargo install --locked --path crates/server` in a clone of Ticketing, "
    "put it on the PATH, or pass its path as program="
)


def _find_program() -> str:
    name = f"{_PROGRAM}.exe" if sys.platform == "win32" else _PROGRAM
    # A virtual environment's scripts are on the PATH only while it is activated. The package's list
    # of installed files also covers other locations, as after `pip install --user`.
    places = [os.path.join(sysconfig.get_path("scripts"), name)]
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        files = importlib.metadata.files(_PROGRAM) or ()
        places[:0] = [str(file.locate()) for file in files if file.name == name]

    for place in (*places, name):
        if found := shutil.which(place):
            return found
    raise DevServerError(f"{_PROGRAM} was not found; {_REMEDY}")


def _read_output(output: IO[bytes], lines: queue.Queue[bytes]) -> None:
    """Pass on the first line, and discard the rest, so that the server never blocks."""
    with output:
        lines.put(output.readline(_LINE_SIZE_BYTES_MAX))
        while output.read(_LINE_SIZE_BYTES_MAX):
            pass


def _end_of(log: IO[bytes]) -> str:
    log.seek(max(0, log.seek(0, os.SEEK_END) - _LOG_SIZE_BYTES_MAX))
    return log.read().decode(errors="replace").strip() or "(its standard error is empty)"
