"""Runs the commands of growing.md, moving.md and securing.md, while clients use their locks.

A machine is a directory, and this program stands in for `sudo` and systemd, whose services run in
`/`. One client has a long hold, and several compete for another key. No key may have two holders,
and none may lose it. The `hosts` check follows growing.md under a real systemd.
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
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


def read_settings(text: str) -> dict[str, str]:
    """Return the variables in the text of an env file."""
    return dict(re.findall(r"^(\w+)=(.*)$", text, re.MULTILINE))


class Machine:
    """The settings and the state directory of one server."""

    def __init__(self, processes):
        self.processes = processes
        self.name = f"machine-{next(_machine_numbers)}"
        self.state = processes.directory / f"{self.name}.state"
        self.home = processes.directory / f"{self.name}.home"
        self.etc = processes.directory / f"{self.name}.etc"
        self.settings = {}
        self.home.mkdir()

    def paste(self, step: str) -> None:
        """Run a step that only handles files, and let the next start use the resulting settings."""
        script = step.replace("sudo ", "").replace("-g ticketing ", "")
        script = script.replace("/etc/ticketing", self.etc.name)
        script = script.replace(f"={self.etc.name}/", f"={self.etc}/")
        environment = os.environ | {"HOME": str(self.home)}
        subprocess.run(["sh", "-ec", script], cwd=self.etc.parent, env=environment, check=True)
        if self.etc.exists():
            self.settings = read_settings((self.etc / "server.env").read_text())

    def passes(self, step: str) -> bool:
        """Run the check of the new files, which `systemd-run` shows in place of the old ones."""
        new = pathlib.Path(f"{self.etc}.new")
        text = (new / "server.env").read_text().replace(f"{self.etc}/", f"{new}/")
        words = shlex.split(step)
        command = words[words.index("ticketing-server") :]
        # The file's paths have been changed, so the command would warn of each.
        del command[command.index("--expect-env") : command.index("--expect-env") + 2]
        environment = os.environ | read_settings(text)
        ended = subprocess.run(command, cwd="/", env=environment, capture_output=True)
        return ended.returncode == 0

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
        command = ["env", "--chdir=/", "ticketing-server", *unit, "--long-holds"]
        self.processes.start(self.name, *command, **self.settings)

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
    shared = read_settings(identity)
    for slot, (machine, address) in enumerate(zip(machines, addresses, strict=True)):
        machine.settings = shared | {"TICKETING_SLOT": str(slot), "TICKETING_LISTEN": address}
    return re.search(r"TICKETING_URL=(.*)", identity)[1]


def hand_out(machines: list[Machine]) -> str:
    """Give each machine its directory for a new set-up with TLS, and return the clients' URL."""
    folders = [machine.home / "ticketing-node" for machine in machines]
    for folder in folders:
        shutil.rmtree(folder, ignore_errors=True)

    if len(machines) == 1:
        (made,) = certificates(machines[0].processes, 1)
        shutil.copytree(made, folders[0])
        address = free_address()
        settings = [f"LISTEN={address}", "DURABLE=true", "TLS_CERT=cert.pem", "TLS_KEY=key.pem"]
        (folders[0] / "node.env").write_text("".join(f"TICKETING_{line}\n" for line in settings))
        return f"ticketings://{address}?ca={made / 'ca.pem'}"

    made = machines[0].processes.directory / f"cluster-{next(_machine_numbers)}"
    slots = ",".join(f"{free_address()}/{free_address()}" for _ in machines)
    command = ["ticketing-server", "cluster", "new", "--tls", "--slots", slots, "--out", made]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    for slot, folder in enumerate(folders):
        shutil.copytree(made / f"slot-{slot}", folder)
    return (made / "url").read_text().strip()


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
    stage, check, drain_step, disable, prepare, swap, enable, wait = steps("growing.md")
    title = "from " + " to ".join(map(str, counts))
    with under_load(processes, counts[0], title) as (machines, _, clients, hold):
        for count in counts[1:]:
            reused = machines if is_reusing else []
            new = (reused + [Machine(processes) for _ in range(count)])[:count]
            url = hand_out(new)
            for machine in new:
                machine.paste(stage.rpartition(" &&")[0])
                assert not machine.passes(check), "the check has accepted relative paths"
                machine.paste(stage)
                assert machine.passes(check)
            clients.expect_grant()

            drain(machines[-1], drain_step, hold)
            for machine in machines:
                machine.follow(disable)

            machines[:] = new
            if count == 1:
                machines[0].follow(prepare)
            for machine in machines:
                machine.paste(swap)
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
