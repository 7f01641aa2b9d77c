"""Lets a released server write the state directories that every later build has to open.

    PYTHONPATH=clients/python/src python3 tests/compatibility/state/write.py COMMIT SERVER

SERVER is that commit's program, linked with glibc. libfaketime has to be installed.
"""

import io
import json
import multiprocessing
import os
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from ticketing import Broker

Variables = dict[str, str]

PATIENCE_SECONDS = 30
# Short, so that no test finds the identity young enough for a first start.
WINDOW_SECONDS = 10
# After this time a server has also written the files that reserve space or probe the disk.
SETTLE_SECONDS = 6
HELD = [["order-1234"], ["größe/ü"], ["account-a", "account-b"]]
LONG_HOLDS = [["nightly-report"], ["ledger-a", "ledger-b"]]
HOLD_SECONDS_MAX = 3600
RELEASED = "released"
# Tokens follow the clock. Those of this day are above the clock of every test, so only the
# directory can tell a later server where they ended.
FUTURE = "@2100-01-01 00:00:00"


class Case(NamedTuple):
    node_count: int
    end: signal.Signals
    lease_seconds: int
    clock: str | None = None
    # How the processes of the first slots end and are started again, while the locks are held.
    restarts: tuple[signal.Signals, ...] = ()
    # Those processes lose their directories. So the next ones get the locks as a snapshot.
    is_replaced: bool = False
    is_durable: bool = False
    # The server has no settings for its state, and uses its default directory.
    is_default: bool = False


CASES = {
    "single-stopped": Case(1, signal.SIGTERM, 250),
    "single-killed": Case(1, signal.SIGKILL, 250),
    "single-stopped-ahead": Case(1, signal.SIGTERM, 2, FUTURE),
    "single-killed-ahead": Case(1, signal.SIGKILL, 2, FUTURE),
    "single-default-stopped": Case(1, signal.SIGTERM, 250, is_default=True),
    "single-default-killed": Case(1, signal.SIGKILL, 250, is_default=True),
    "single-durable-stopped": Case(1, signal.SIGTERM, 250, is_durable=True),
    "single-durable-killed": Case(1, signal.SIGKILL, 250, is_durable=True),
    "single-durable-killed-after-restarts": Case(
        1, signal.SIGKILL, 250, restarts=(signal.SIGTERM,), is_durable=True
    ),
    "cluster-stopped": Case(3, signal.SIGTERM, 250),
    "cluster-killed": Case(3, signal.SIGKILL, 250),
    "cluster-stopped-after-restarts": Case(
        3, signal.SIGTERM, 250, restarts=(signal.SIGKILL, signal.SIGTERM)
    ),
    "cluster-killed-with-snapshots": Case(
        3, signal.SIGKILL, 250, restarts=(signal.SIGTERM,) * 3, is_replaced=True
    ),
}

# The holder's process keeps its broker and tickets, because dropping them releases the locks.
kept: list[object] = []


def free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        any_port = ("127.0.0.1", 0)
        sockets = [stack.enter_context(socket.create_server(any_port)) for _ in range(count)]
        return [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]


def new_identity(server: str, clients: list[str], peers: list[str]) -> Variables:
    slots = ",".join(f"{client}/{peer}" for client, peer in zip(clients, peers, strict=True))
    command = [server, "cluster", "new", "--slots", slots, "--window", str(WINDOW_SECONDS)]
    lines = subprocess.check_output(command, env={}, text=True).splitlines()
    return dict(line.removeprefix("# ").split("=", 1) for line in lines if "=" in line)


def fake_clock(clock: str) -> Variables:
    """The variables that `faketime` would set. It would not pass a signal on to the server."""
    [library] = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    return {"LD_PRELOAD": str(library), "FAKETIME": clock, "DONT_FAKE_MONOTONIC": "1"}


@contextmanager
def running(server: str, variables: Variables) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([server], env=variables, stdout=subprocess.PIPE) as process:
        try:
            if not process.stdout or not process.stdout.readline():
                sys.exit(f"{server} does not start")
            yield process
        finally:
            process.kill()


def wait_ready(server: str, variables: Variables) -> None:
    subprocess.run([server, "status", "--wait-ready"], env=variables, check=True)


def hold(addresses: list[str], identity: Variables, lease_seconds: int) -> dict[str, Any]:
    broker = Broker(
        addresses, fingerprint=identity.get("fingerprint"), token=identity.get("TICKETING_TOKEN")
    )
    broker.ready(PATIENCE_SECONDS)
    times: dict[str, Any] = {"wait": PATIENCE_SECONDS, "lease": lease_seconds}
    kept.append(broker)
    held = []
    for keys in HELD + LONG_HOLDS:
        is_long = keys in LONG_HOLDS
        terms: dict[str, Any] = times | {"hold_max": HOLD_SECONDS_MAX if is_long else None}
        is_set = len(keys) > 1
        ticket = broker.acquire_set(keys, **terms) if is_set else broker.acquire(keys[0], **terms)
        kept.append(ticket)
        held.append({"keys": ticket.keys, "token": str(ticket.token), "is_long": is_long})
    with broker.acquire(RELEASED, **times) as last:
        return {"held": held, "released": {"keys": last.keys, "token": str(last.token)}}


def run(server: str, case: Case, home: Path) -> dict[str, Any]:
    """Leaves a directory for each node in `home`, and returns what a test has to know."""
    addresses = free_addresses(2 * case.node_count)
    clients, peers = addresses[: case.node_count], addresses[case.node_count :]
    identity = new_identity(server, clients, peers) if case.node_count > 1 else {}
    shared = {name: value for name, value in identity.items() if name.startswith("TICKETING_")}
    with ExitStack() as stack:
        temporary = stack.enter_context(tempfile.TemporaryDirectory())
        nodes, settings = [], []
        for slot, address in enumerate(clients):
            variables = shared | (fake_clock(case.clock) if case.clock else {})
            variables |= {"TICKETING_SLOT": str(slot)} if identity else {}
            variables |= {"TICKETING_DURABLE": "true"} if case.is_durable else {}
            variables |= {
                "TICKETING_LISTEN": address,
                "TICKETING_LONG_HOLDS": "true",
                "TICKETING_ADMIN_SOCKET": str(home / f"{slot}.admin"),
                "TMPDIR": temporary,
            }
            if not case.is_default:
                variables["TICKETING_ON_MISSING_STATE"] = "grant"
                variables["TICKETING_STATE_DIR"] = str(home / str(slot))
            nodes.append(stack.enter_context(running(server, variables)))
            settings.append(variables)
        holder = stack.enter_context(multiprocessing.Pool(1))
        locks = holder.apply(hold, (clients, identity, case.lease_seconds))
        for slot, end in enumerate(case.restarts):
            for variables in settings:
                wait_ready(server, variables)
            nodes[slot].send_signal(end)
            nodes[slot].wait(PATIENCE_SECONDS)
            if case.is_replaced:
                shutil.rmtree(home / str(slot))
            nodes[slot] = stack.enter_context(running(server, settings[slot]))
            wait_ready(server, settings[slot])
        if case.lease_seconds > SETTLE_SECONDS:
            time.sleep(SETTLE_SECONDS)
        for node in nodes:
            node.send_signal(case.end)
        for node in nodes:
            if node.wait(PATIENCE_SECONDS) != (-case.end if case.end == signal.SIGKILL else 0):
                sys.exit(f"a server has ended with code {node.returncode}")
        if case.is_default:
            [directory] = Path(temporary).glob("ticketing-*/*.state")
            directory.rename(home / "0")
    if case.is_replaced:
        for slot in range(case.node_count):
            snapshots = home.glob(f"{slot}/snapshot-*")
            if not any(LONG_HOLDS[0][0].encode() in file.read_bytes() for file in snapshots):
                sys.exit(f"slot {slot} has no snapshot with the locks")
    # The identity is not bound to the addresses.
    for name in ("TICKETING_CLUSTER_SLOTS", "TICKETING_URL"):
        identity.pop(name, None)
    return {"identity": identity, "lease_seconds": case.lease_seconds, **locks}


def stored_files(home: Path, record: dict[str, Any]) -> dict[str, bytes]:
    """Returns the files without the zeros at their ends, and a record that has their full sizes."""
    files = {str(file.relative_to(home)): file.read_bytes() for file in sorted(home.glob("*/*"))}
    zeros = {name: len(content) for name, content in files.items() if content.endswith(b"\0")}
    text = json.dumps(record | {"zeros": zeros}, indent=2, ensure_ascii=False) + "\n"

    trimmed = {name: content.rstrip(b"\0") for name, content in files.items()}
    return trimmed | {"fixture.json": text.encode()}


def pack(files: dict[str, bytes], path: Path) -> None:
    with tarfile.open(path, "x:gz") as archive:
        for name, content in sorted(files.items()):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    archive = Path(__file__).with_name(f"{sys.argv[1]}.tar.gz")
    server = os.path.abspath(sys.argv[2])
    if archive.exists():
        sys.exit(f"{archive} exists: what a release has written is never replaced")

    files = {}
    for name, case in CASES.items():
        with tempfile.TemporaryDirectory() as home:
            record = run(server, case, Path(home))
            for path, content in stored_files(Path(home), record).items():
                files[f"{name}/{path}"] = content

    pack(files, archive)


if __name__ == "__main__":
    main()
