"""Runs the commands of runbooks.md and inspecting.md for a stuck key, on a server and a cluster.

The holders are Python jobs. They and the operator reach the servers only through HAProxy, with TLS.
"""

import os
import re
import socket
import subprocess
import sys

from servers import PATIENCE_SECONDS, REPOSITORY, eventually, free_address, temporary_processes

HANDBOOK = REPOSITORY / "docs" / "src"
PAGES = (HANDBOOK / "runbooks.md").read_text() + (HANDBOOK / "inspecting.md").read_text()
BLOCKS = re.findall(r"inspecting\.py -->\n```console\n\$ (.*)\n([^`]*)```", PAGES)
LOCKS, RELEASE, SEARCH_LOG, MAKE_TOKEN, STATUS = (command for command, _ in BLOCKS)
SHOWN = dict(BLOCKS)

# The address from which the proxy connects to the servers.
PROXY_SOURCE = "127.0.0.9"
CLIENT_TOKEN = "the-token-of-billing"
JOB = """
import time
from ticketing import Broker

print("started", flush=True)
with Broker.from_env() as broker, broker.acquire("report", wait=200, lease=10, hold_max=600):
    time.sleep(600)
"""


class Site:
    """Servers behind a proxy, and the shell of their operator."""

    def __init__(self, processes, count):
        self.processes = processes
        self.directory = processes.directory
        self.public = [free_address() for _ in range(count)]
        self.private = [free_address() for _ in range(count)]
        self.url = ""
        rights = f"application billing\ntoken {CLIENT_TOKEN}\nprefix report\n"
        (self.directory / "rights").write_text(rights)
        (self.directory / "report.py").write_text(JOB)
        flags = self.prepare_single() if count == 1 else self.prepare_cluster()
        flags += " --long-holds --rights-file ../../rights --state-dir state --admin-socket admin"
        for slot, address in enumerate(self.private):
            home = self.directory / "site" / f"slot-{slot}"
            command = ["ticketing-server", "--listen", address, *flags.split()]
            processes.start(f"server-{slot}", "env", "--chdir", home, *command)
        self.start_proxy()

    def prepare_single(self):
        """Make the files by the steps of the page, and return the server's flags."""
        self.run("ticketing-server certificates --hosts 127.0.0.1 --out site")
        self.run(f"cd site && {MAKE_TOKEN}")
        self.run("ticketing-server init --state-dir site/slot-0/state")
        self.url = f"ticketings://{self.public[0]}?ca={self.directory}/site/ca.pem"
        return "--tls-cert cert.pem --tls-key key.pem --operator-token-file ../operator-token"

    def prepare_cluster(self):
        """Let `cluster new` make the files, and return the nodes' flags."""
        slots = ",".join(f"{address}/{free_address()}" for address in self.public)
        self.run(f"ticketing-server cluster new --tls --operator-token --out site --slots {slots}")
        self.url = (self.directory / "site" / "url-without-token").read_text().strip()
        return "--env-file node.env"

    def start_proxy(self):
        """Let HAProxy pass each public address on to its server."""
        lines = ["global", "maxconn 100", "defaults", "mode tcp", "retries 0"]
        lines += [f"timeout {kind} 10m" for kind in ("connect", "client", "server")]
        for slot, (public, private) in enumerate(zip(self.public, self.private, strict=True)):
            lines += [f"listen slot-{slot}", f"bind {public}"]
            lines += [f"server only {private} source {PROXY_SOURCE}"]
        path = self.directory / "haproxy.cfg"
        path.write_text("\n".join(lines) + "\n")
        self.processes.start("proxy", "sh", "-c", f"haproxy -v && exec haproxy -db -f {path}")

    def start_job(self, label):
        """Start a job that wants the key, and return the name that it must have."""
        command = [sys.executable, self.directory / "report.py"]
        self.processes.start(label, *command, TICKETING_URL=self.url, TICKETING_TOKEN=CLIENT_TOKEN)
        return f"{socket.gethostname()}/{self.processes.running[label].pid}/report.py"

    def run(self, command):
        """Run a command that must succeed, with the servers' logs as the journal."""
        script = f"journalctl() {{ cat server-*.log; }}; {command}"
        variables = {"URL": self.url, "TICKETING_OPERATOR_TOKEN_FILE": "site/operator-token"}
        ended = subprocess.run(
            ["sh", "-c", script],
            cwd=self.directory,
            env=os.environ | variables,
            capture_output=True,
            text=True,
        )
        assert ended.returncode == 0, ended
        return ended.stdout

    def holder(self, *names):
        """Check the names of the holder and the waiters, and return the holder's row."""
        table = self.run(LOCKS)
        assert titles(table) == titles(SHOWN[LOCKS])[: len(names)], table
        rows = [line.split() for line in table.splitlines() if f"billing@{PROXY_SOURCE}:" in line]
        assert tuple(row[-1] for row in rows) == names, table
        row = dict(zip(titles(table)[0], rows[0], strict=True))
        assert row["LEFT"].endswith("+"), table
        return row

    def kill_leader(self):
        """Kill the node that the table of `status` names."""
        table = self.run(STATUS)
        assert titles(table) == titles(SHOWN[STATUS]), table
        self.processes.kill("server-" + re.search(r"(\d) +leader", table)[1])


def titles(tables):
    """Return the words of each header line."""
    return [line.split() for line in tables.splitlines() if line.isupper()]


def fields(line):
    """Return the values of a log line by their names."""
    return dict(re.findall(r'(\w+)="?([^"\s]+)', line))


def spend_the_night(site):
    """Find a holder, free its key, and find out afterwards that the next one has died."""
    site.run(f"{STATUS} --wait-healthy {PATIENCE_SECONDS}")
    first = site.start_job("first")
    eventually(site.holder, first)
    second = site.start_job("second")
    stuck = eventually(site.holder, first, second)
    if len(site.public) > 1:
        site.kill_leader()
        later = eventually(site.holder, first, second)
        assert later["TOKEN"] == stuck["TOKEN"], later

    site.processes.kill("first")
    assert site.run(re.sub(r"\d{19}", stuck["TOKEN"], RELEASE)) == SHOWN[RELEASE]
    released = fields(eventually(site.run, "journalctl | grep 'an operator has released'"))
    assert released["name"] == first and released["operator"].startswith(PROXY_SOURCE), released
    assert released["operator_name"].endswith("/ticketing-server"), released

    dying = eventually(site.holder, second)
    site.processes.kill("second")
    [line] = eventually(site.run, SEARCH_LOG).splitlines()
    expired = fields(line)
    assert list(expired) == list(fields(SHOWN[SEARCH_LOG])), line
    assert (expired["token"], expired["name"]) == (dying["TOKEN"], second), line


if __name__ == "__main__":
    for server_count in (1, 3):
        with temporary_processes() as running:
            spend_the_night(Site(running, server_count))
        print(f"a stuck key behind HAProxy, servers: {server_count}: passed")
