"""The two programs and the Python client, on the platform of the Python that runs this file.

PROGRAMS names the folder of the programs, and PYTHONPATH that of the client.
"""

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

import ticketing
from ticketing.testing import DevServer

IS_WINDOWS = sys.platform == "win32"
SERVER, COMMAND_LINE = (
    str(Path(os.environ["PROGRAMS"], name + ".exe" * IS_WINDOWS).absolute())
    for name in ("ticketing-server", "ticketing")
)
#: Longer than any step takes on a busy machine with an emulator.
PATIENCE_SECONDS = 60
#: Keeps a connection to the port of its argument until it is killed. Ctrl-Break and TERM do not.
STUBBORN = """
import signal, socket, sys
signal.signal(getattr(signal, "SIGBREAK", signal.SIGTERM), signal.SIG_IGN)
socket.create_connection(("127.0.0.1", int(sys.argv[1]))).recv(1)
"""
#: Runs its arguments as a child.
PARENT = "import subprocess, sys; subprocess.run(sys.argv[1:])"


def run(*words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run a program to its end."""
    return subprocess.run(
        words,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=PATIENCE_SECONDS,
        check=False,
    )


class Case(unittest.TestCase):
    """Gives each test a folder, and ends the processes that it has started."""

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *words: str, **variables: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            words,
            env=os.environ | variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        )
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def serve(self, *flags: str) -> tuple[subprocess.Popen[str], list[str]]:
        """Start a single server. Return it, and the words of its start line from the address on."""
        server = self.start(SERVER, "--listen", "127.0.0.1:0", *flags)
        return server, self.first_line(server).split()[3:]

    def first_line(self, process: subprocess.Popen[str]) -> str:
        assert process.stdout is not None
        return process.stdout.readline()

    def assert_ends(self, connection: socket.socket) -> None:
        with contextlib.suppress(ConnectionResetError):
            self.assertEqual(connection.recv(1), b"")

    def assert_excludes(self, holder: ticketing.Broker, rival: ticketing.Broker) -> None:
        first = holder.acquire("seat", wait=30, lease=60)
        with first, self.assertRaises(ticketing.TimeoutError):
            rival.acquire("seat", wait=1, lease=60)
        with rival.acquire("seat", wait=30, lease=60) as second:
            self.assertGreater(second.token, first.token)


class Serving(Case):
    """What every platform does."""

    def test_a_single_server_grants_and_shows_its_metrics(self) -> None:
        _, (address, *_, http) = self.serve("--http-listen", "127.0.0.1:0")
        with ticketing.Broker(address) as holder, ticketing.Broker(address) as rival:
            self.assert_excludes(holder, rival)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{http.removeprefix('http=')}/metrics") as answer:
            self.assertIn(b'\nticketing_acquires_total{outcome="granted"} 2\n', answer.read())

    def test_a_second_server_cannot_take_the_address_but_a_successor_can(self) -> None:
        server, (address, *_) = self.serve()
        successor = (SERVER, "--listen", address, "--on-missing-state", "grant")
        home = str(self.folder)
        self.assertIn("is already running there", run(*successor, TMPDIR=home).stderr)
        with ticketing.Broker(address) as broker:
            before = broker.acquire("seat", wait=30, lease=60)
            server.kill()
            server.wait()
            self.assertIn(address, self.first_line(self.start(*successor, TMPDIR=home)))
            with broker.acquire("seat", wait=30, lease=60) as after:
                self.assertGreater(after.token, before.token)

    def test_a_cluster_with_tls_serves_python_and_the_command_line(self) -> None:
        async def token(url: str) -> int:
            async with ticketing.AsyncBroker.from_url(url) as broker:
                ticket = await broker.acquire("seat", wait=30, lease=60)
                await ticket.release()
                return ticket.token

        with DevServer(nodes=3, tls=True, program=SERVER) as cluster:
            self.assert_excludes(cluster.broker(), cluster.broker())
            earlier = asyncio.run(token(cluster.url))
            ping = run(COMMAND_LINE, "ping", TICKETING_URL=cluster.url)
            self.assertEqual(ping.returncode, 0, ping.stderr)
            script = "import os; print(os.environ['TICKETING_FENCING_TOKEN']); exit(7)"
            words = ("lock", "--wait", "30s", "seat", "--", sys.executable, "-c", script)
            lock = run(COMMAND_LINE, *words, TICKETING_URL=cluster.url)
            self.assertEqual(lock.returncode, 7, lock.stderr)
            self.assertGreater(int(lock.stdout), earlier)

    def test_dev_ends_with_its_parent_and_leaves_nothing(self) -> None:
        home = str(self.folder)
        parent = self.start(sys.executable, "-c", PARENT, SERVER, "dev", TMPDIR=home, TMP=home)
        self.assertRegex(self.first_line(parent), "^TICKETING_URL=ticketing://")
        self.assertTrue(any(self.folder.iterdir()))
        parent.kill()
        # The output ends when the server does.
        parent.communicate(timeout=PATIENCE_SECONDS)
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_dev_runs_a_command_with_its_url_and_exits_with_its_code(self) -> None:
        script = "import os; print(os.environ['TICKETING_FENCING_TOKEN']); exit(7)"
        lock = (COMMAND_LINE, "lock", "seat", "--", sys.executable, "-c", script)
        ended = run(SERVER, "dev", "--tls", "--", *lock, TICKETING_TLS="off")
        self.assertEqual(ended.returncode, 7, ended.stderr)
        self.assertGreater(int(ended.stdout), 0)

    @unittest.skipUnless(IS_WINDOWS, "only Windows has such scripts")
    def test_dev_finds_a_script_without_its_ending(self) -> None:
        (self.folder / "tool.cmd").write_text("@exit /b 7\n")
        self.assertEqual(run(SERVER, "dev", "--", str(self.folder / "tool")).returncode, 7)
        self.assertEqual(run(SERVER, "dev", "--", str(self.folder / "none")).returncode, 127)

    def test_killing_dev_kills_its_command(self) -> None:
        home = str(self.folder)
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(PATIENCE_SECONDS)
        command = (sys.executable, "-c", STUBBORN, str(listener.getsockname()[1]))
        dev = self.start(SERVER, "dev", "--", *command, TMPDIR=home, TMP=home)
        connection = self.enterContext(listener.accept()[0])
        connection.settimeout(PATIENCE_SECONDS)
        dev.kill()
        self.assert_ends(connection)


class Locking(Case):
    """No process of a command outlives its lock."""

    def lock(self, lease: str) -> tuple[subprocess.Popen[str], socket.socket]:
        """Run a command with a stubborn child. Return the child's connection too."""
        _, (address, *_) = self.serve()
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(PATIENCE_SECONDS)
        child = (sys.executable, "-c", STUBBORN, str(listener.getsockname()[1]))
        words = ("lock", "--lease", lease, "seat", "--", sys.executable, "-c", PARENT, *child)
        lock = self.start(COMMAND_LINE, *words, TICKETING_ADDRESSES=address)
        connection = self.enterContext(listener.accept()[0])
        connection.settimeout(PATIENCE_SECONDS)
        return lock, connection

    def test_the_end_of_the_lease_kills_a_child_of_the_command(self) -> None:
        lock, connection = self.lock("20s")
        self.assertNotEqual(lock.wait(PATIENCE_SECONDS), 0)
        self.assert_ends(connection)

    @unittest.skipUnless(IS_WINDOWS, "the tests of crates/cli cover Linux")
    def test_a_helper_that_is_left_behind_is_named_or_stopped_quietly(self) -> None:
        _, (address, *_) = self.serve()
        helper = [sys.executable, "-c", "import time; time.sleep(200)"]
        command = (sys.executable, "-c", f"import subprocess; subprocess.Popen({helper!r})")
        lock = (COMMAND_LINE, "lock", "seat", "--addresses", address, "--grace", "1s")

        named = run(*lock, "--", *command)
        self.assertEqual(named.returncode, 124)
        self.assertRegex(named.stderr, r"behind \(.*python\.exe")
        self.assertNotIn("ticketing-server", named.stderr)
        self.assertEqual(run(*lock, "--stop-leftovers", "--", *command).returncode, 0)

    @unittest.skipIf(sys.platform == "darwin", "there, no process is left to end the command")
    def test_killing_the_command_line_kills_a_child_of_the_command(self) -> None:
        lock, connection = self.lock("250s")
        lock.kill()
        self.assert_ends(connection)


@unittest.skipIf(IS_WINDOWS, "Windows refuses these")
class Unix(Case):
    """The state directory and the admin socket."""

    def test_a_lock_survives_a_restart(self) -> None:
        admin = ("--admin-socket", str(self.folder / "admin"))
        state = ("--state-dir", str(self.folder / "state"))
        flags = (*state, *admin)
        self.assertEqual(run(SERVER, "init", *state).returncode, 0)
        server, (address, *_) = self.serve(*flags)
        with ticketing.Broker(address) as broker:
            ticket = broker.acquire("seat", wait=30, lease=250)
            server.send_signal(signal.SIGTERM)
            self.assertEqual(server.wait(PATIENCE_SECONDS), 0)
            self.serve(*flags)
            self.assertIn(str(ticket.token), run(SERVER, "locks", *admin).stdout)


@unittest.skipUnless(IS_WINDOWS, "only Windows lacks these")
class Windows(Case):
    """What is refused."""

    def test_settings_are_refused_by_name(self) -> None:
        path = str(self.folder / "new")
        for name in ("TICKETING_STATE_DIR", "TICKETING_ADMIN_SOCKET"):
            for command, code in (((), 78), (("check",), 1), (("cluster", "begin-again"), 78)):
                ended = run(SERVER, *command, **{name: path})
                self.assertEqual(ended.returncode, code, ended.stderr)
                self.assertRegex(ended.stderr, f"^ticketing-server: {name}: on Windows .*Linux\n$")
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_commands_of_the_admin_socket_are_refused(self) -> None:
        for command in (("status",), ("locks",), ("release", "seat", "--token", "1")):
            ended = run(SERVER, *command)
            self.assertEqual(ended.returncode, 1, ended.stderr)
            self.assertIn("on Windows the server has no admin socket", ended.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
