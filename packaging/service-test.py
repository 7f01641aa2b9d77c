"""Compares ticketing-server.service with what real servers do. .ci/checks/service.sh runs it."""

import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

UNIT = Path(__file__).resolve().with_name("ticketing-server.service")
#: On the scale of `systemd-analyze security`, which ends at 100 for a unit without restrictions.
EXPOSURE_MAX = 16
#: Only a test that fails waits so long.
PATIENCE_SECONDS = 120
POLL_PAUSE_SECONDS = 0.1
#: Runs beside the server, so that signals go to the server itself.
STRACE = "strace --daemonize --follow-forks --output-append-mode --output trace"


def run(command, *arguments, env=None):
    """Return all output. A command that fails is a failure of the test."""
    words = [*command.split(), *arguments]
    ended = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env=env)
    assert ended.returncode == 0, f"{command}: {ended.stdout}{ended.stderr}"
    return ended.stdout + ended.stderr


def run_until_it_succeeds(command, env):
    end = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        try:
            return run(command, env=env)
        except AssertionError:
            time.sleep(POLL_PAUSE_SECONDS)
    return run(command, env=env)


def values(setting):
    return re.findall(rf"^{setting}=(.*)$", UNIT.read_text(), re.MULTILINE)


def allowed_calls():
    listing = re.sub("#.*", "", run("systemd-analyze syscall-filter"))
    groups = dict(re.findall(r"^(@\S+)\n((?: .*\n)+)", listing, re.MULTILINE))

    def expand(names):
        return set().union(*(expand(groups[n]) if n[0] == "@" else {n} for n in names.split()))

    allowed = set()
    for line in values("SystemCallFilter"):
        allowed = allowed - expand(line[1:]) if line[0] == "~" else allowed | expand(line)
    return allowed


class Service(unittest.TestCase):
    def setUp(self):
        os.chdir(self.enterContext(tempfile.TemporaryDirectory()))
        run("""openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=locks
            -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE
            -keyout key.pem -out cert.pem""")

    def test_the_unit_is_valid_and_strict(self):
        program = shutil.which("ticketing-server")
        Path(UNIT.name).write_text(UNIT.read_text().replace("/usr/bin/ticketing-server", program))
        # It also succeeds if it ignores a line, but then prints a warning.
        self.assertNotIn(UNIT.name, run(f"systemd-analyze verify ./{UNIT.name}"))
        run(f"systemd-analyze security --offline=true --threshold={EXPOSURE_MAX}", UNIT)

    def test_the_unit_allows_what_a_single_server_does(self):
        self.use([self.start(0, {})], "--addresses localhost:5225")
        self.assert_allowed()

    def test_the_unit_allows_what_a_cluster_does(self):
        slots = "localhost:5225,localhost:5226,localhost:5227"
        identity = run(f"ticketing-server cluster new --slots {slots}")
        settings = dict(re.findall(r"(\w+)=(.*)", identity))
        del settings["TICKETING_URL"]
        flags = f"--addresses {slots} --fingerprint {settings.pop('fingerprint')}"
        self.use([self.start(n, {**settings, "TICKETING_SLOT": str(n)}) for n in range(3)], flags)
        self.assert_allowed()

    def start(self, number, settings):
        """Return when the server has reported to the watchdog, even if it has no leader yet."""
        env = {
            "PATH": os.environ["PATH"],
            "NOTIFY_SOCKET": os.path.abspath(f"notify-{number}"),
            "WATCHDOG_USEC": "1000000",
            "TICKETING_ADMIN_SOCKET": f"admin-{number}",
            "TICKETING_HTTP_LISTEN": "127.0.0.1:0",
            "TICKETING_LISTEN": f"127.0.0.1:{5225 + number}",
            "TICKETING_LOG": "error",
            "TICKETING_STATE_DIR": f"state-{number}",
            "TICKETING_TLS_CERT": "cert.pem",
            "TICKETING_TLS_KEY": "key.pem",
            **settings,
        }
        os.mkdir(env["TICKETING_STATE_DIR"])
        if "TICKETING_CLUSTER_ID" not in env:
            run("ticketing-server init", env=env)
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(env["NOTIFY_SOCKET"])
        systemd.settimeout(PATIENCE_SECONDS)
        # With a terminal, SIGHUP would stop it.
        command = f"{STRACE}-{number} ticketing-server".split()
        server = subprocess.Popen(command, env=env, stdout=subprocess.PIPE, start_new_session=True)
        self.addCleanup(self.enterContext(server).kill)
        self.assertEqual({systemd.recv(64), systemd.recv(64)}, {b"READY=1", b"WATCHDOG=1"})
        return server, env

    def use(self, servers, client_flags):
        for server, env in servers:
            run_until_it_succeeds("ticketing-server status", env)
            run_until_it_succeeds(f"ticketing ping --count 1 --tls-ca cert.pem {client_flags}", env)
            run_until_it_succeeds(f"{STRACE} ticketing-server check", env)
            server.send_signal(signal.SIGHUP)
        for server, _ in servers:
            server.terminate()
            self.assertEqual(server.wait(PATIENCE_SECONDS), 0)

    def assert_allowed(self):
        trace = "\n".join(file.read_text() for file in Path().glob("trace*"))
        calls = set(re.findall(r"^\d+ +(\w+)\(", trace, re.MULTILINE))
        # strace invents such a name if a thread is ended while it enters a call.
        calls = {call for call in calls if not call.startswith("syscall_")}
        expected = {"accept4", "fdatasync", "setpriority"}
        self.assertLessEqual(expected, calls, "the trace is incomplete")
        self.assertEqual(calls - allowed_calls(), set())
        # glibc sorts the addresses of a name with the help of netlink, and also works without it.
        families = set(re.findall(r" socket(?:pair)?\((AF_\w+)", trace)) - {"AF_NETLINK"}
        self.assertLessEqual(families, set(values("RestrictAddressFamilies")[0].split()))
        self.assertEqual(re.findall("PROT_WRITE.PROT_EXEC|mprotect.*PROT_EXEC", trace), [])
        if '"/proc/meminfo"' in trace or "/boot_id" in trace:
            self.assertNotIn("pid", values("ProcSubset"))


if __name__ == "__main__":
    unittest.main()
