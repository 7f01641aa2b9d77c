"""Machines with the user, paths and permissions of the Debian package, each in its own namespaces.

An operator without privileges types the commands. `sudo` is real, and systemctl.sh stands in for
systemd.
"""

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

from servers import PATIENCE_SECONDS, REPOSITORY

NETWORK = "192.0.2"
OPERATOR = "on-call"
HOME = "/run/home"
PATH = "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"


def as_root(script: str, *prefix: str) -> None:
    """Run a script in the root of the repository."""
    command = [*prefix, "sh", "-ec", f'cd "$0"; umask 022; {script}', REPOSITORY]
    subprocess.run(command, check=True, timeout=PATIENCE_SECONDS)


def prepare_site() -> None:
    """Make what all machines share: the network, the users and the programs."""
    is_isolated = os.getppid() == 1 and not Path("/proc/net/fib_trie").read_text()
    assert is_isolated, "this changes /etc and the network, so run it by .ci/checks/runbooks.sh"
    socket.sethostname("localhost")
    as_root(f"""
        ip link set lo up
        ip link add site up type bridge
        ip address add {NETWORK}.254/24 dev site
        mount -t tmpfs -o mode=755 none /run
        mkdir /run/upper /run/work
        mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc
        echo '127.0.0.1 localhost' >/etc/hosts
        id ticketing >/dev/null 2>&1 || useradd --system --user-group ticketing
        useradd --system --user-group {OPERATOR}
        printf '%s\\n' 'Defaults secure_path={PATH}' '{OPERATOR} ALL=(ALL) NOPASSWD: ALL' \\
            >/etc/sudoers
        mkdir -p /etc/ticketing
        cp packaging/ticketing-server.service /etc
        mount -t tmpfs -o mode=755 none /usr/local/sbin
        install "$(command -v ticketing-server)" "$(command -v ticketing)" /usr/local/sbin
        install tests/handbook/systemctl.sh /usr/local/sbin/systemctl
    """)


def host(slot: int) -> str:
    """Return the IP address of a slot."""
    return f"{NETWORK}.{slot + 1}"


class Machine:
    """A machine on which the package has just been installed."""

    def __init__(self, slot: int) -> None:
        self.slot = slot
        command = ["unshare", "--net", "--mount", "sh", "-c", "echo; exec cat"]
        self._keeper = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._keeper.stdout.readline()
        pid = self._keeper.pid
        self._enter = ["nsenter", f"--target={pid}", "--net", "--mount"]
        self._root = Path(f"/proc/{pid}/root")
        self.home = self._root / HOME.lstrip("/")
        as_root(f"ip link add slot{slot} up master site type veth peer name eth0 netns {pid}")
        # A replacement keeps the hardware address, which the other machines have cached.
        installation = f"""
            ip link set lo up
            ip link set eth0 address 02:00:00:00:00:0{slot} up
            ip address add {host(slot)}/24 dev eth0
            for path in /etc/ticketing /run /var/lib; do mount -t tmpfs -o mode=755 none $path; done
            install -d -m 700 -o {OPERATOR} {HOME}
            install -m 640 -g ticketing packaging/debian/server.env /etc/ticketing
            install -d -m 700 -o ticketing -g ticketing /var/lib/ticketing
            touch /run/server.log
        """
        as_root(installation, *self._enter)

    def paste(self, block: str, seconds_max: int = PATIENCE_SECONDS) -> str:
        """Run commands as the operator, and return their output. They must succeed."""
        user = ["setpriv", "--reuid", OPERATOR, "--regid", OPERATOR, "--clear-groups"]
        command = [*self._enter, *user, "env", "--chdir", HOME, "bash", "-ec", block]
        ended = subprocess.run(
            command,
            env={"PATH": PATH},
            input="",
            capture_output=True,
            text=True,
            timeout=seconds_max,
        )
        log = self._root / "run/server.log"
        assert ended.returncode == 0, f"{block}\n{ended.stdout}{ended.stderr}{log.read_text()}"
        return ended.stdout

    def receive(self, folder: Path) -> None:
        """Copy a folder into the operator's home."""
        shutil.copytree(folder, self.home / folder.name)

    def lose(self) -> None:
        """Destroy the machine with its disk."""
        os.kill(int((self._root / "run/server.pid").read_text()), signal.SIGKILL)
        as_root(f"ip link delete slot{self.slot}")
        self._keeper.communicate()
