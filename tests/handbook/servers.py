"""Starts real clusters on loopback, with the `ticketing-server` on the PATH."""

import contextlib
import pathlib
import re
import subprocess
import sys
import tempfile
import time

from ticketing import Broker, TicketingError

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.append(str(REPOSITORY / "examples" / "ticket-shop"))
from processes import Processes, free_port  # noqa: E402

SLOTS = range(3)
# Only a test that fails waits this long.
PATIENCE_SECONDS = 120
LOOK_PAUSE_SECONDS = 0.1

_given_ports = set()


def eventually(check, *arguments):
    """Repeat a check until it passes, and return its result."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(AssertionError, OSError, TicketingError):
            return check(*arguments)
        time.sleep(LOOK_PAUSE_SECONDS)
    return check(*arguments)


def free_address():
    """Return a new address each time, also if no server listens on the earlier ones yet."""
    while (port := free_port()) in _given_ports:
        pass
    _given_ports.add(port)
    return f"127.0.0.1:{port}"


def init(directory: pathlib.Path) -> None:
    """Prepare the state directory of a new single server."""
    command = ["ticketing-server", "init", "--state-dir", directory]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def temporary_processes():
    """Yield `Processes` in a temporary directory. A failure prints their logs."""
    with tempfile.TemporaryDirectory() as directory, Processes(directory) as processes:
        try:
            yield processes
        except Exception:
            for log in sorted(processes.directory.glob("*.log")):
                print(f"== {log.name}\n{log.read_text()}", file=sys.stderr)
            raise


class Cluster:
    """Three running nodes. `settings` are further variables."""

    def __init__(self, processes, name, *, is_durable=False, **settings):
        self.is_durable = is_durable
        self.processes = processes
        self.name = name
        self.addresses = [free_address() for _ in SLOTS]
        self.http_addresses = [free_address() for _ in SLOTS]
        slots = ",".join(f"{address}/{free_address()}" for address in self.addresses)
        command = ["ticketing-server", "cluster", "new", "--slots", slots]
        identity = subprocess.check_output(command, text=True)
        self.fingerprint = re.search(r"fingerprint=(\w+)", identity)[1]
        self.settings = dict(re.findall(r"^(\w+)=(.*)$", identity, re.MULTILINE)) | settings
        for slot in SLOTS:
            self.start(slot)

    def state_directory(self, slot):
        """Return the path that a durable node uses."""
        return self.processes.directory / f"{self.name}-{slot}.state"

    def start(self, slot):
        """Start a process for a slot."""
        state = {"TICKETING_STATE_DIR": str(self.state_directory(slot))} if self.is_durable else {}
        self.processes.start(
            f"{self.name}-{slot}",
            "ticketing-server",
            TICKETING_SLOT=str(slot),
            TICKETING_LISTEN=self.addresses[slot],
            TICKETING_HTTP_LISTEN=self.http_addresses[slot],
            TICKETING_ADMIN_SOCKET=str(self.processes.directory / f"{self.name}-{slot}.socket"),
            # A volatile node leaves a file there.
            TMPDIR=str(self.processes.directory),
            **state,
            **self.settings,
        )

    def kill(self, slot):
        """Kill the process of a slot, and wait until its ports are free."""
        with self.processes.running[f"{self.name}-{slot}"] as process:
            process.kill()

    def admin(self, slot, *arguments):
        """Run one of the server's commands on a node. It must succeed. Return its output."""
        socket = self.processes.directory / f"{self.name}-{slot}.socket"
        command = ["ticketing-server", *arguments, "--admin-socket", socket]
        ended = subprocess.run(command, capture_output=True, text=True)
        assert ended.returncode == 0, ended
        return ended.stdout

    def broker(self, **options):
        """Return a new client of this cluster."""
        options.setdefault("token", self.settings["TICKETING_TOKEN"])
        return Broker(self.addresses, fingerprint=self.fingerprint, **options)
