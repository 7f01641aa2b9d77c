"""Follows the handbook's steps to rotate a leaked token, and to replace the CA and a lost node.

The cluster is that of `cluster new --tls`, and one lock is held throughout the faults.
"""

import contextlib
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys

import ticketing
from servers import (
    PATIENCE_SECONDS,
    REPOSITORY,
    SLOTS,
    eventually,
    free_address,
    temporary_processes,
)

LEASE_SECONDS = 250
FIRST_LINE = "TICKETING_TOKEN_FILE:1"
FOURTH_LINE = "TICKETING_TOKEN_FILE:4"

PAGE = (REPOSITORY / "docs" / "src" / "rotation.md").read_text()
CREATE_CA, KEEP_CA = re.findall(r"operating\.py -->\n```sh\n([^`]*)```", PAGE)
(REFUSED_COUNT,) = re.findall(r"`(handshake_\w+)` line", PAGE)
(LOG_FILTER,) = re.findall(r"`(TICKETING_LOG=\S+)`", PAGE)


def run(directory, *command):
    """Run a command in a directory, and return its output."""
    return subprocess.check_output(command, cwd=directory, text=True)


class Node:
    """The machine of one slot: a directory, and the server that runs in it."""

    def __init__(self, processes, directory):
        self.directory = directory
        command = ["ticketing-server", "--env-file", "node.env", "--state-dir", "state"]
        processes.start(directory.name, "env", "--chdir", directory, *command)
        self.process = processes.running[directory.name]

    def ask(self, command, *options):
        """Run one of the server's commands, and return its output."""
        return run(self.directory, "ticketing-server", command, "--env-file", "node.env", *options)

    def wait_healthy(self):
        """Wait until the node is ready and misses no other."""
        self.ask("status", "--wait-healthy", str(PATIENCE_SECONDS))

    def connections(self):
        """Return the number of connections by the place of their token."""
        places = re.findall(r"(?m)^token place=(\S+) .*connections=(\d+)", self.ask("status"))
        return {place: int(count) for place, count in places}

    def accept(self, *lines):
        """Write the file of client tokens, and wait until the server has read it."""
        (self.directory / "token").write_text("".join(f"{line}\n" for line in lines))
        self.process.send_signal(signal.SIGHUP)
        numbers = [number for number, line in enumerate(lines, 1) if line and line[0] != "#"]
        eventually(self.check_places, {f"TICKETING_TOKEN_FILE:{number}" for number in numbers})

    def check_places(self, places: set[str]) -> None:
        """The server has client tokens at these places."""
        assert self.connections().keys() - {"removed"} == places

    def trust(self, certificates):
        """Write the file of the peers' CAs, and have the server read it."""
        (self.directory / "ca.pem").write_text(certificates)
        self.process.send_signal(signal.SIGHUP)

    def lose(self):
        """End the server, and destroy its files."""
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)


class Site:
    """Three nodes, and the folder that their operator keeps."""

    def __init__(self, processes):
        self.processes = processes
        self.directory = processes.directory
        self.kept = self.directory / "ticketing-cluster"
        self.new_ca = self.directory / "new-ca"
        self.addresses = [free_address() for _ in SLOTS]
        self.hosts = ",".join(address.split(":")[0] for address in self.addresses)
        slots = ",".join(f"{address}/{free_address()}" for address in self.addresses)
        run(self.directory, "ticketing-server", "cluster", "new", "--tls", "--slots", slots)
        self.nodes = []
        for slot in SLOTS:
            machine = self.directory / f"node-{slot}"
            shutil.copytree(self.kept / f"slot-{slot}", machine)
            self.nodes.append(Node(processes, machine))

    def broker(self, token):
        """Return a client that has this token before the `@` of its URL."""
        url = (self.kept / "url").read_text().strip()
        return ticketing.Broker.from_url(re.sub(r"//[^@]+@", f"//{token}@", url))

    def connections(self, place):
        """Return the number of connections that the nodes count for a token."""
        return sum(node.connections()[place] for node in self.nodes)

    def new_certificates(self):
        """Make a certificate for each slot, and return their folder."""
        options = ["--hosts", self.hosts, "--authority", self.kept, "--out", "renewed"]
        run(self.directory, "ticketing-server", "certificates", *options)
        return self.directory / "renewed"

    def restart(self, slot):
        """Take the steps of "Replace, upgrade, restart" in docs/src/cluster.md for one node."""
        with self.nodes[slot].process as process:
            process.terminate()
        self.nodes[slot] = Node(self.processes, self.nodes[slot].directory)
        self.nodes[slot].wait_healthy()

    def replace(self, slot, certificates):
        """Lose a node, and replace it as docs/src/runbooks.md says, but without the package."""
        self.nodes[slot].lose()
        other = self.nodes[slot - 1]
        machine = self.directory / f"replacement-{slot}"
        own = shutil.ignore_patterns("state", "cert.pem", "key.pem")
        shutil.copytree(other.directory, machine, ignore=own)
        settings = (machine / "node.env").read_text()
        for name, value in (("TICKETING_SLOT", slot), ("TICKETING_LISTEN", self.addresses[slot])):
            settings = re.sub(rf"(?m)^{name}=.*", f"{name}={value}", settings)
        (machine / "node.env").write_text(settings)
        for name in ("cert.pem", "key.pem"):
            shutil.copy(certificates / f"slot-{slot}" / name, machine)
        self.nodes[slot] = Node(self.processes, machine)
        self.nodes[slot].wait_healthy()


def check_unused(site, place):
    """No client is connected with a token."""
    assert site.connections(place) == 0


def check_refused(broker):
    """A client gets no lock because of its token. Raises its error during an election."""
    with contextlib.suppress(ticketing.UnauthorizedError):
        broker.acquire("free", wait=0, lease=1).release()
        sys.exit("the old token is accepted")


def check_certificate(address, ca):
    """A node shows its clients a certificate from this CA."""
    host, port = address.split(":")
    ssl.get_server_certificate((host, int(port)), ca_certs=ca)


def check_missed_program(node):
    """A node counts and logs a client that rejects its certificate."""
    assert REFUSED_COUNT in node.ask("status")
    log = node.directory.with_suffix(".log").read_text()
    assert re.search(r"DEBUG.*connection refused.*peer=", log)


def add_ca(site):
    """Create a CA, and take step 1 of "Renew or replace the CA"."""
    run(site.directory, "sh", "-ec", CREATE_CA.replace("HOST0,HOST1,HOST2", site.hosts))
    both = (site.kept / "ca.pem").read_text() + (site.new_ca / "ca.pem").read_text()
    (site.kept / "ca.pem").write_text(both)
    for node in site.nodes:
        node.trust(both)


def replace_ca(site, missed):
    """Take steps 3 to 6. `missed` is a client that was created before step 1."""
    for slot, node in enumerate(site.nodes):
        for name in ("cert.pem", "key.pem"):
            shutil.copy(site.new_ca / f"slot-{slot}" / name, node.directory)
        node.process.send_signal(signal.SIGHUP)
        eventually(check_certificate, site.addresses[slot], site.new_ca / "ca.pem")

    follower = next(slot for slot in SLOTS if "role follower" in site.nodes[slot].ask("status"))
    with (site.nodes[follower].directory / "node.env").open("a") as settings:
        print(LOG_FILTER, file=settings)
    site.restart(follower)
    eventually(check_missed_program, site.nodes[follower])
    missed.close()

    for node in site.nodes:
        node.trust((site.new_ca / "ca.pem").read_text())

    old_key = (site.kept / "ca-key.pem").read_bytes()
    # The backup must have the key itself, even if it is kept on another volume.
    (site.kept / "ca-key.pem").rename(site.directory / "vault.pem")
    (site.kept / "ca-key.pem").symlink_to(site.directory / "vault.pem")
    run(site.directory, "sh", "-ec", KEEP_CA)
    (backup,) = site.directory.glob("old-ca*")
    assert (backup / site.kept.name / "ca-key.pem").read_bytes() == old_key
    for private in (backup, site.kept / "ca-key.pem", site.kept / "slot-0" / "key.pem"):
        assert private.stat().st_mode & 0o077 == 0, f"other users can read {private}"


def main():
    with temporary_processes() as processes:
        # The nodes' default admin sockets are there.
        os.environ["TMPDIR"] = str(processes.directory)
        site = Site(processes)
        old = (site.kept / "slot-0" / "token").read_text().strip()
        new = run(site.directory, "openssl", "rand", "-hex", "32").strip()

        # "Rotate the client token" in docs/src/rotation.md.
        for node in site.nodes:
            node.wait_healthy()
            node.accept(old, "", new)
        for node in site.nodes:
            node.accept(new, "", "# old", old)
        with site.broker(old) as broker, broker.acquire("old", wait=PATIENCE_SECONDS, lease=60):
            assert site.connections(FOURTH_LINE) > 0
        with contextlib.ExitStack() as stack:
            # All clients but `missed` trust the next CA, which replaces the first one below.
            missed = stack.enter_context(site.broker(new))
            add_ca(site)
            broker = stack.enter_context(site.broker(new))
            ticket = broker.acquire("held", wait=PATIENCE_SECONDS, lease=LEASE_SECONDS)
            assert site.connections(FIRST_LINE) > 0
            eventually(check_unused, site, FOURTH_LINE)

            # "If the token has leaked". The thief's ticket is kept, or Python would release it.
            thief = stack.enter_context(site.broker(old))
            stolen = thief.acquire("stolen", wait=PATIENCE_SECONDS, lease=LEASE_SECONDS)
            for node in site.nodes:
                node.accept(new)
            for slot in SLOTS:
                site.restart(slot)
            eventually(check_refused, thief)
            answer = site.nodes[0].ask("release", "stolen", "--token", str(stolen.token))
            assert answer == "stolen released\n"

            replace_ca(site, missed)

            # In the end, every node is a replacement, so one of those leads.
            renewed = site.new_certificates()
            for slot, certificates in zip(SLOTS, (site.kept, renewed, site.kept), strict=True):
                site.replace(slot, certificates)
            eventually(check_refused, thief)
            assert ticket.release(), "the lock was lost"


if __name__ == "__main__":
    main()
