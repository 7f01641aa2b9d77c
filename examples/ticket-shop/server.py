"""Starts one lock server or a cluster of three nodes, and returns the clients' settings."""

import os
import pathlib
import shutil
import subprocess

from processes import free_port

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
NODES = ("node 0", "node 1", "node 2")


def find_program():
    """Return the path of the installed server. If there is none, build it from this checkout."""
    if installed := shutil.which("ticketing-server"):
        return installed
    target = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
    program = target / "release" / "ticketing-server"
    build = ["cargo", "build", "--release", "--bin", "ticketing-server"]
    if program.exists():
        build.append("--quiet")  # Usually nothing has changed.
    else:
        print("Building the lock server. The first time takes a few minutes.", flush=True)
    subprocess.run(build, cwd=REPOSITORY, check=True)
    return str(program)


def start_one(processes, program):
    """Start a single server, and return its URL."""
    line = processes.start("server", program, "--listen", "127.0.0.1:0")
    return f"ticketing://{line.split()[3]}"


def start_cluster(processes, program):
    """Start three nodes of a new cluster, and return its URL."""
    addresses = [f"127.0.0.1:{free_port()}" for _ in NODES]
    slots = ",".join(f"{address}/127.0.0.1:{free_port()}" for address in addresses)
    lines = output(program, "cluster", "new", "--slots", slots)
    identity = dict(line.removeprefix("# ").split("=", 1) for line in lines if "=" in line)
    del identity["fingerprint"]
    url = identity.pop("TICKETING_URL")
    for slot, name in enumerate(NODES):
        own = {
            "TICKETING_SLOT": str(slot),
            "TICKETING_LISTEN": addresses[slot],
            "TICKETING_ADMIN_SOCKET": admin_socket(processes, name),
            "TMPDIR": str(processes.directory),  # A node without a state directory leaves a file.
        }
        processes.start(name, program, **identity, **own)
    for name in NODES:
        output(program, "status", "--wait-ready", "--admin-socket", admin_socket(processes, name))
    return url


def leader(processes, program):
    """Return the name of the leader."""
    lines = output(program, "status", "--admin-socket", admin_socket(processes, NODES[0]))
    return NODES[int(dict(line.split(" ", 1) for line in lines)["leader_slot"])]


def admin_socket(processes, name):
    """Return the path of a node's admin socket."""
    return str(processes.directory / f"{name}.sock")


def output(*command):
    """Run a command and return the lines that it prints."""
    return subprocess.run(
        command, check=True, stdout=subprocess.PIPE, text=True
    ).stdout.splitlines()
