"""Rotates every kind of token as docs/src/rotation.md says, on a single server and on a cluster.

Programs take locks and keep long holds throughout. No call may fail, and no hold may be lost.
With --long, the servers keep the default grace for removed tokens, which takes 11 minutes.
"""

import re
import secrets
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import (
    PATIENCE_SECONDS,
    SLOTS,
    Processes,
    eventually,
    free_address,
    temporary_processes,
)
from ticketing import Broker

IS_LONG = "--long" in sys.argv
GRACE_SECONDS = 120 if IS_LONG else 2
LEASE_SECONDS = 15
HOLD_SECONDS_MAX = 3600
CALL_PAUSE_SECONDS = 0.02
RIGHTS = "application shop\ntoken-file shop.token\nprefix shop/\n"
# The files with clients' tokens, and how `status` names each of them.
PLACES = {"token": "TICKETING_TOKEN_FILE", "shop.token": "TICKETING_RIGHTS_FILE:2"}


class Server:
    """A single server or a node, which runs in a directory with the file node.env."""

    def __init__(self, processes: Processes, directory: Path, options: list[str]) -> None:
        self.processes = processes
        self.options = options
        self.directory = directory
        self.start()

    def start(self) -> None:
        """Start the server's process."""
        command = ["ticketing-server", "--env-file", "node.env", "--state-dir", "state"]
        command += ["--on-missing-state", "grant", "--long-holds", "--rights-file", "rights"]
        command += self.options
        self.processes.start(self.directory.name, "env", "--chdir", self.directory, *command)
        self.process = self.processes.running[self.directory.name]

    def restart(self) -> None:
        """Stop the server gracefully, start it again, and wait until it is healthy."""
        with self.process:
            self.process.terminate()
        self.start()
        self.status("--wait-healthy", str(PATIENCE_SECONDS))

    def status(self, *options: str) -> str:
        """Return the output of `status`, which must succeed."""
        command = ["ticketing-server", "status", "--env-file", "node.env", *options]
        return subprocess.check_output(command, cwd=self.directory, text=True)

    def check_status(self, pattern: str, is_there: bool = True) -> None:
        """The status has a line that matches, or has none."""
        status = self.status()
        assert bool(re.search(pattern, status)) == is_there, f"{pattern}\n{status}"


class Program:
    """A client that keeps a long hold, and keeps taking short locks."""

    def __init__(self, url: str) -> None:
        self.key = f"shop/{secrets.token_hex(4)}"
        self.broker = Broker.from_url(url)
        self.hold = self.broker.acquire(
            f"{self.key}/job", wait=PATIENCE_SECONDS, lease=LEASE_SECONDS, hold_max=HOLD_SECONDS_MAX
        )
        self.stopping = threading.Event()
        self.calls = ThreadPoolExecutor().submit(self.call)

    def call(self) -> int:
        """Take locks until the program stops, and return their number."""
        count = 0
        while not self.stopping.wait(CALL_PAUSE_SECONDS):
            assert self.broker.acquire(self.key, wait=5, lease=LEASE_SECONDS).release()
            count += 1
        return count

    def check_renewed(self, since: float) -> None:
        """The long hold was renewed after this time."""
        assert time.monotonic() + self.hold.remaining > since + LEASE_SECONDS

    def stop(self) -> int:
        """Finish the job, and return the number of short locks. Raises the error of any call."""
        self.stopping.set()
        with self.broker:
            count = self.calls.result()
            assert self.hold.release(), "the long hold was lost"
        return count


class Site:
    """The servers, and one program for each file with clients' tokens."""

    def __init__(
        self, processes: Processes, directories: list[Path], url: str, options: list[str]
    ) -> None:
        shop_token = secrets.token_hex()
        for directory in directories:
            (directory / "rights").write_text(RIGHTS)
            (directory / "shop.token").write_text(shop_token)

        self.url = url
        self.servers = [Server(processes, directory, options) for directory in directories]
        for server in self.servers:
            server.status("--wait-healthy", str(PATIENCE_SECONDS))
        self.programs: dict[str, Program] = {}
        self.lock_count = 0

    def token(self, name: str) -> str:
        """Return the first token of a file."""
        return (self.servers[0].directory / name).read_text().split()[0]

    def url_with(self, token: str) -> str:
        """Return a URL that contains the token."""
        return self.url.replace("://", f"://{token}@")

    def write(self, name: str, lines: list[str], sign: str) -> None:
        """Change a file on one server after another, until its status shows the sign."""
        for server in self.servers:
            (server.directory / name).write_text("".join(f"{line}\n" for line in lines))
            server.process.send_signal(signal.SIGHUP)
            eventually(server.check_status, sign)

    def expect(self, pattern: str, is_there: bool = True) -> None:
        """Wait until the status of every server has a line that matches, or has none."""
        for server in self.servers:
            eventually(server.check_status, pattern, is_there)

    def restart_program(self, name: str) -> None:
        """Replace the program that uses this file."""
        earlier = self.programs.get(name)
        self.programs[name] = Program(self.url_with(self.token(name)))
        self.lock_count += earlier.stop() if earlier else 0

    def rotate(self, name: str) -> None:
        """Take the steps of "Rotate the client token"."""
        place = PLACES[name]
        old = self.token(name)
        new = secrets.token_hex()

        self.write(name, [old, "", new], f"place={place}:3 ")
        self.write(name, [new, "", "# old", old], f"place={place}:4 ")
        self.restart_program(name)
        self.expect(f"place={place}:4 .*connections=0")

        # A client that stays connected with the old token shows when the grace has elapsed.
        with Broker.from_url(self.url_with(old)) as leaked:
            leaked.ready(PATIENCE_SECONDS)
            self.expect(f"place={place}:4 .*connections=[1-9]")
            removed_at = time.monotonic()
            self.write(name, [new], f"place={place}:1 ")
            self.expect(f"place={place}:4 ", is_there=False)
            time.sleep(GRACE_SECONDS / 2)
            self.expect("place=removed", is_there=False)
            assert time.monotonic() - removed_at >= GRACE_SECONDS

    def rotate_peer_token(self) -> None:
        """Take the steps of "New peer tokens and certificates", and have a follower reconnect."""
        old = self.token("peer-token")
        new = secrets.token_hex()
        self.write("peer-token", [new, old], "TICKETING_PEER_TOKEN_FILE tokens=2")
        self.write("peer-token", [new], "TICKETING_PEER_TOKEN_FILE tokens=1")

        time.sleep(GRACE_SECONDS + 1)
        next(server for server in self.servers if "role follower" in server.status()).restart()

    def rotate_all(self) -> None:
        """Rotate each token while the programs are running."""
        try:
            for name in PLACES:
                self.restart_program(name)

            for name in PLACES:
                self.rotate(name)
            if len(self.servers) > 1:
                self.rotate_peer_token()

            rotated_at = time.monotonic()
            for program in self.programs.values():
                eventually(program.check_renewed, rotated_at)
                self.lock_count += program.stop()
        finally:
            for program in self.programs.values():
                program.stopping.set()

        self.expect("(?m)^(differs|fault|warning) ", is_there=False)
        print(f"servers: {len(self.servers)}, locks: {self.lock_count}, no failure")


def single_server(processes: Processes, *options: str) -> Site:
    """Start a single server."""
    address = free_address()
    directory = processes.directory / "single"
    directory.mkdir()
    (directory / "token").write_text(secrets.token_hex())
    (directory / "node.env").write_text(f"TICKETING_LISTEN={address}\nTICKETING_TOKEN_FILE=token\n")
    return Site(processes, [directory], f"ticketing://{address}", [*options])


def cluster(processes: Processes, *options: str) -> Site:
    """Start the cluster of `cluster new --tls`."""
    slots = ",".join(f"{free_address()}/{free_address()}" for _ in SLOTS)
    command = ["ticketing-server", "cluster", "new", "--tls", "--slots", slots]
    subprocess.check_output(command, cwd=processes.directory)

    kept = processes.directory / "ticketing-cluster"
    url = (kept / "url-without-token").read_text().strip()
    return Site(processes, [kept / f"slot-{slot}" for slot in SLOTS], url, [*options])


if __name__ == "__main__":
    grace = [] if IS_LONG else ["--removed-token-grace", str(GRACE_SECONDS)]
    for start in (single_server, cluster):
        with temporary_processes() as running:
            start(running, *grace).rotate_all()
