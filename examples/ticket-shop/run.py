#!/usr/bin/env python3
"""Starts the ticket shop: lock server, bank, three shops and a worker. Ctrl-C stops them."""

import argparse
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import load
import server
from processes import Processes

HERE = pathlib.Path(__file__).resolve().parent
CLIENTS = server.REPOSITORY / "clients"
SHOPS = ("shop 1", "shop 2", "shop 3")


def options():
    """Read the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--load", action="store_true", help="send 200 buyers, and count the result")
    parser.add_argument(
        "--cluster", action="store_true", help="use three lock servers instead of one"
    )
    parser.add_argument(
        "--without-locks", action="store_true", help="see what happens without them"
    )
    return parser.parse_args()


def prepare_worker():
    """Install the worker's packages if they are missing. Return whether the worker can run."""
    if not shutil.which("npm"):
        print("Node.js is not installed, so the worker can't run and payments will stay open.")
        return False
    if (HERE / "node_modules").exists():
        return True
    print("Building the JavaScript client for the worker: `npm ci` downloads tools.", flush=True)
    client = CLIENTS / "javascript"
    for directory, command in (
        (client, "ci"),
        (client, "run build"),
        (HERE, "install --no-package-lock"),
    ):
        npm = subprocess.run(
            ["npm", *command.split()],
            cwd=directory,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        if npm.returncode:
            sys.exit(f"npm {command} failed in {directory}:\n{npm.stdout}")
    return True


def start(processes, program, chosen):
    """Start all programs. Return the addresses of the shops."""
    begin = server.start_cluster if chosen.cluster else server.start_one
    for name in [name for name in os.environ if name.startswith("TICKETING_")]:
        del os.environ[name]  # The shop has servers of its own.
    os.environ["TICKETING_URL"] = begin(processes, program)
    os.environ.setdefault("SHOP_DATABASE", str(processes.directory / "shop.sqlite"))
    os.environ["PYTHONPATH"] = str(CLIENTS / "python" / "src")
    os.environ["SHOP_BANK"] = processes.start("bank", sys.executable, HERE / "bank.py")

    import database  # It needs SHOP_DATABASE.

    database.create()
    shop = HERE / ("without_locks.py" if chosen.without_locks else "shop.py")
    shops = [processes.start(name, sys.executable, shop, SHOP_NAME=name) for name in SHOPS]
    if chosen.worker:
        processes.start("worker", "node", HERE / "worker.mjs", SHOP_URL=shops[0])
    return shops


def main():
    """Start everything. Then wait for buyers, or send a crowd."""
    chosen = options()
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: sys.exit("\nThe shops are closed."))
    program = server.find_program()
    chosen.worker = not chosen.without_locks and prepare_worker()
    with (
        tempfile.TemporaryDirectory(prefix="ticket-shop-") as directory,
        Processes(directory) as processes,
    ):
        shops = start(processes, program, chosen)
        if not chosen.load:
            print("Three shops are selling the same seats. Press Ctrl-C to stop them.")
            print(*shops, sep="\n", flush=True)
            signal.pause()
        import accidents  # It needs SHOP_DATABASE, too.

        bank = os.environ["SHOP_BANK"]
        trouble = accidents.plan(processes, program, bank, chosen.cluster)
        if chosen.without_locks:
            trouble = []
        buyers = load.sell_out(shops, trouble, accidents.sold_count)
        payments = load.settled(bank) if chosen.worker else None
        is_right = load.report(buyers, load.hall(shops), payments)
        sys.exit(0 if is_right else 1)


if __name__ == "__main__":
    main()
