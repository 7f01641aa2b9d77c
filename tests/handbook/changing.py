"""Runs the commands of growing.md, moving.md and securing.md, while clients use their locks.

A machine is a directory, and this program stands in for `sudo` and `systemctl`. One client has a
long hold, and several compete for another key. No key may have two holders, and none may lose it.
"""

import concurrent.futures
import contextlib
import itertools
import re
import shlex
import shutil
import subprocess
import threading
import time

import ticketing
from servers import (
    PATIENCE_SECONDS,
    REPOSITORY,
    eventually,
    free_address,
    init,
    temporary_processes,
)

CALLER_COUNT = 3
# Each set-up has a URL, and gets callers of its own.
SET_UP_COUNT_MAX = 3
WORK_SECONDS = 0.01
# Longer than any pause, even on a busy machine.
LEASE_SECONDS = 60
HOLD_TERMS = {"wait": PATIENCE_SECONDS, "lease": LEASE_SECONDS, "hold_max": 3600}
TOKEN = "the-token-that-is-turned-on-later"

_machine_numbers = itertools.count()


def steps(page):
    """Return the code blocks of a page in order, except for those that the chart's tests run."""
    text = (REPOSITORY / "docs" / "src" / page).read_text().split("## With the Helm chart")[0]
    return re.findall(r"^```sh\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


class Machine:
    """The settings and the state directory of one server."""

    def __init__(self, processes):
        self.processes = processes
        self.name = f"machine-{next(_machine_numbers)}"
        self.state = processes.directory / f"{self.name}.state"
        self.settings = {}

    def follow(self, step):
        """Run the commands of a step."""
        for line in step.splitlines():
            match shlex.split(line):
                case ["sudo", "systemctl", "enable", "--now", "ticketing-server"]:
                    self.start()
                case ["sudo", "systemctl", "disable", "--now", "ticketing-server"]:
                    self.stop()
                case ["sudo", "systemctl", "restart", "ticketing-server"]:
                    self.stop()
                    self.start()
                case ["sudo", "ticketing-server", "init", "--state-dir", "/var/lib/ticketing"]:
                    init(self.state)
                case ["sudo", "ticketing-server", *arguments]:
                    self.ask(*arguments)
                case _:
                    raise AssertionError(f"this test cannot run {line}")

    def ask(self, *arguments):
        """Run a command of the server, and return its output."""
        command = ["ticketing-server", *arguments, "--admin-socket", f"{self.state}.socket"]
        return subprocess.check_output(command, text=True, timeout=PATIENCE_SECONDS)

    def start(self):
        """Start the server with the settings of the systemd unit, and with its own."""
        unit = ["--state-dir", self.state, "--admin-socket", f"{self.state}.socket"]
        self.processes.start(self.name, "ticketing-server", *unit, "--long-holds", **self.settings)

    def stop(self):
        """Stop the server gracefully."""
        with self.processes.running[self.name] as process:
            process.terminate()
        assert process.returncode == 0


def configure(machines):
    """Give the machines the settings of a new server or cluster, and return the clients' URL."""
    addresses = [free_address() for _ in machines]
    if len(machines) == 1:
        machines[0].settings = {"TICKETING_LISTEN": addresses[0], "TICKETING_DURABLE": "true"}
        return f"ticketing://{addresses[0]}"
    slots = ",".join(f"{address}/{free_address()}" for address in addresses)
    command = ["ticketing-server", "cluster", "new", "--slots", slots]
    identity = subprocess.check_output(command, text=True)
    shared = dict(re.findall(r"^(\w+)=(.*)$", identity, re.MULTILINE))
    for slot, (machine, address) in enumerate(zip(machines, addresses, strict=True)):
        machine.settings = shared | {"TICKETING_SLOT": str(slot), "TICKETING_LISTEN": address}
    return re.search(r"TICKETING_URL=(.*)", identity)[1]


def certificates(processes, count):
    """Make a certificate for each of so many servers, and return their folders."""
    folder = processes.directory / f"tls-{next(_machine_numbers)}"
    hosts = ",".join(["127.0.0.1"] * count)
    command = ["ticketing-server", "certificates", "--hosts", hosts, "--out", folder]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return [folder / f"slot-{slot}" for slot in range(count)]


class Clients:
    """Callers that compete for one key. Those with an old URL keep trying."""

    def __init__(self, stack):
        self.stack = stack
        self.is_over = threading.Event()
        self.inside = threading.Lock()
        self.grants = []
        self.callers = []
        thread_count = SET_UP_COUNT_MAX * CALLER_COUNT
        self.pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(thread_count))

    def connect(self, url):
        """Start further callers, and return their broker once a lock was granted."""
        broker = self.stack.enter_context(ticketing.Broker.from_url(url))
        self.stack.callback(self.is_over.set)
        self.callers += [self.pool.submit(self.call, broker) for _ in range(CALLER_COUNT)]
        self.expect_grant()
        return broker

    def call(self, broker):
        """Take the key again and again."""
        while not self.is_over.wait(WORK_SECONDS):
            with contextlib.suppress(ticketing.TicketingError):
                ticket = broker.acquire("order", wait=1, lease=LEASE_SECONDS)
                assert self.inside.acquire(blocking=False), "the key has two holders"
                self.grants.append(time.monotonic())
                time.sleep(WORK_SECONDS)
                self.inside.release()
                ticket.release()

    def expect_grant(self):
        """Wait for a further grant."""
        count = len(self.grants)

        def check():
            assert len(self.grants) > count

        eventually(check)

    def finish(self):
        """Check that locks are still granted, and return the longest time without a grant."""
        self.expect_grant()
        self.is_over.set()
        for caller in self.callers:
            caller.result()
        return max(later - earlier for earlier, later in itertools.pairwise(self.grants))


@contextlib.contextmanager
def under_load(processes, count, title):
    """Yield so many running machines, their URL, their clients and a long hold."""
    machines = [Machine(processes) for _ in range(count)]
    url = configure(machines)
    if count == 1:
        init(machines[0].state)
    for machine in machines:
        machine.start()
    with contextlib.ExitStack() as stack:
        clients = Clients(stack)
        hold = clients.connect(url).acquire("report", **HOLD_TERMS)
        yield machines, url, clients, hold
        print(f"{title}: the longest pause took {clients.finish():.2f} s")
    for machine in machines:
        machine.stop()


def drain(machine, step, hold):
    """Run a step that drains. It must wait for the long hold, which then ends in order."""

    def check_only_the_hold_is_left():
        assert re.search(r"(?s)\nlocks 1\nwaiters 0\n.*\ndraining true\n", machine.ask("status"))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        drained = pool.submit(machine.follow, step)
        eventually(check_only_the_hold_is_left)
        assert not drained.done()
        assert hold.release()
        drained.result()


def grow(processes, *counts, is_reusing=True):
    """Go through these numbers of servers, by default reusing the old machines."""
    drain_step, disable, prepare, enable, wait = steps("growing.md")
    title = "from " + " to ".join(map(str, counts))
    with under_load(processes, counts[0], title) as (machines, _, clients, hold):
        for count in counts[1:]:
            drain(machines[-1], drain_step, hold)
            for machine in machines:
                machine.follow(disable)

            reused = machines if is_reusing else []
            machines[:] = (reused + [Machine(processes) for _ in range(count)])[:count]
            if count == 1:
                machines[0].follow(prepare)
            url = configure(machines)
            for machine in machines:
                machine.follow(enable)
            machines[0].follow(wait)
            hold = clients.connect(url).acquire("report", **HOLD_TERMS)
        assert hold.release()


def move(processes, count):
    """Move every server to a new machine that takes over its address."""
    leave, arrive = steps("moving.md")[:2] if count > 1 else steps("moving.md")[2:]
    with under_load(processes, count, f"moving {count}") as (machines, _, _, hold):
        for slot, old in enumerate(machines):
            old.follow(leave)
            machines[slot] = new = Machine(processes)
            new.settings = old.settings
            if count == 1:
                shutil.move(old.state, new.state)
            new.follow(arrive)
        assert hold.release()


def turn_on_peer_tls(processes):
    """Restart the nodes of a cluster with TLS between them."""
    restart, wait = steps("securing.md")[:2]
    folders = certificates(processes, 3)
    with under_load(processes, 3, "TLS between nodes") as (machines, _, _, hold):
        for machine, folder in zip(machines, folders, strict=True):
            for name in ("cert", "key", "ca"):
                machine.settings[f"TICKETING_PEER_TLS_{name.upper()}"] = str(folder / f"{name}.pem")
            machine.follow(restart)
        machines[0].follow(wait)
        assert hold.release()


def turn_on_client_tls(processes, count):
    """Turn on TLS for clients. A single server also gets its first token."""
    drain_step, restart, cancel = steps("securing.md")[2:]
    folders = certificates(processes, count)
    token_file = processes.directory / "token"
    token_file.write_text(TOKEN)
    with under_load(processes, count, f"TLS on {count}") as (machines, url, clients, hold):
        drain(machines[0], drain_step, hold)
        for machine, folder in zip(machines, folders, strict=True):
            for name in ("cert", "key"):
                machine.settings[f"TICKETING_TLS_{name.upper()}"] = str(folder / f"{name}.pem")
            if count == 1:
                machine.settings["TICKETING_TOKEN_FILE"] = str(token_file)
            machine.follow(restart)
        machines[0].follow(cancel)
        url = (
            url.replace("://", f"s://{TOKEN}@") + "?"
            if count == 1
            else url.replace("://", "s://") + "&"
        )
        clients.connect(f"{url}ca={folders[0] / 'ca.pem'}")


def main():
    """Take every way that the pages describe."""
    with temporary_processes() as processes:
        for counts in [(1, 3, 1), (3, 5), (5, 3), (3, 1)]:
            grow(processes, *counts)
        grow(processes, 3, 1, is_reusing=False)
        for count in (1, 3):
            move(processes, count)
            turn_on_client_tls(processes, count)
        turn_on_peer_tls(processes)


if __name__ == "__main__":
    main()
