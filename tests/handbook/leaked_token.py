"""Takes the steps for a leaked token in docs/src/rotation.md, on single servers and a cluster.

The servers keep the default grace for removed tokens, so only the steps can shut the thief out.
"""

import contextlib
import re
import secrets
import signal
import subprocess
import time
from pathlib import Path

from rotating import (
    HOLD_SECONDS_MAX,
    LEASE_SECONDS,
    PLACES,
    Program,
    Site,
    cluster,
    single_server,
)
from servers import PATIENCE_SECONDS, eventually, temporary_processes
from ticketing import Broker, NotConnectedError, UnauthorizedError

STOLEN_KEY = "shop/stolen"
STOLEN_LEASE_SECONDS = 250


def admin(site: Site, *arguments: str) -> str:
    """Run one of the server's commands on the first server, and return its output."""
    command = ["ticketing-server", *arguments, "--env-file", "node.env"]
    return subprocess.check_output(command, cwd=site.servers[0].directory, text=True)


def check_refused(broker: Broker) -> None:
    """The broker gets no lock. On a busy machine, it may not have reconnected yet."""
    with contextlib.suppress(UnauthorizedError, NotConnectedError):
        broker.acquire("shop/free", wait=1, lease=1).release()
        raise AssertionError("the leaked token still works")


def take_steps(site: Site, client_files: dict[str, Path]) -> None:
    """Replace the tokens in the clients' and the servers' files, reload, and restart."""
    for name, client_file in client_files.items():
        new = secrets.token_hex()
        for file in [client_file, *(server.directory / name for server in site.servers)]:
            file.write_text(f"{new}\n")

    if len(site.servers) > 1:
        for server in site.servers:
            server.process.send_signal(signal.SIGHUP)
        site.expect("place=removed")

    for server in site.servers:
        server.restart()


def stop_leak(site: Site, directory: Path) -> None:
    """Both tokens leak. Programs with token files carry on, and the thief keeps only its leases."""
    client_files = {name: directory / f"client-{name}" for name in PLACES}
    separator = "&" if "?" in site.url else "?"

    with contextlib.ExitStack() as stack:
        programs, thieves = [], []
        for name, file in client_files.items():
            file.write_text(site.token(name))
            programs.append(Program(f"{site.url}{separator}token_file={file}"))
            stack.callback(programs[-1].stopping.set)
            thieves.append(stack.enter_context(Broker.from_url(site.url_with(site.token(name)))))
            thieves[-1].ready(PATIENCE_SECONDS)
        stolen = thieves[0].acquire(
            STOLEN_KEY, wait=0, lease=STOLEN_LEASE_SECONDS, hold_max=HOLD_SECONDS_MAX
        )
        stack.callback(stolen.abandon)

        started_at = time.monotonic()
        take_steps(site, client_files)
        ended_at = time.monotonic()

        for server in site.servers:
            server.check_status("place=removed", is_there=False)
        for thief in thieves:
            check_refused(thief)

        # The thief's lock has outlasted the restarts, and an operator can free it.
        assert re.search(rf"{STOLEN_KEY} +{stolen.token} ", admin(site, "locks"))
        admin(site, "release", STOLEN_KEY, "--token", str(stolen.token))
        assert programs[0].broker.acquire(STOLEN_KEY, wait=0, lease=LEASE_SECONDS).release()

        for program in programs:
            eventually(program.check_renewed, ended_at)
        count = sum(program.stop() for program in programs)

    print(f"servers: {len(site.servers)}, steps: {ended_at - started_at:.1f} s, locks: {count}")


if __name__ == "__main__":
    for start, *options in ([single_server], [single_server, "--durable"], [cluster]):
        with temporary_processes() as running:
            stop_leak(start(running, *options), running.directory)
