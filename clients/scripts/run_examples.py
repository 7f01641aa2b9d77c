#!/usr/bin/env python3
"""Runs the examples of Markdown pages against real servers: run_examples.py CLIENT PAGE...

The marks before the examples are those of the clients' READMEs. Each command runs in an empty
directory, with the client's directory in $CLIENT and its server in $TICKETING_URL.
$CONFORMANCE_SERVER is the server program.
"""

import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

START_SECONDS_MAX = 60
EXAMPLE_SECONDS_MAX = 300
POLL_SECONDS = 0.1

BUILT_SERVER = Path(__file__).resolve().parents[2] / "target/debug/ticketing-server"
SERVER = Path(os.environ.get("CONFORMANCE_SERVER", BUILT_SERVER)).resolve()
#: Without the caller's own settings for servers.
ENVIRONMENT = {name: text for name, text in os.environ.items() if not name.startswith("TICKETING_")}
#: The admin socket of a single server, in its directory.
SINGLE_ADMIN_SOCKET = "single.sock"

MARK = "<!-- run"
BLOCK = re.compile(
    r"^<!-- run( on a cluster)?: (\S+): ([^\n]+) -->\n+```[\w,]*\n(.*?)^```$", re.M | re.S
)
NODE_COUNT = 3
DEFAULT_PORT = 5225
#: An example whose text has these words must print them, and a token.
GRANT = "with fencing token"


class Example(NamedTuple):
    """A marked block of a page."""

    page: Path
    needs_cluster: bool
    file: str
    command: str
    text: str


class Service(NamedTuple):
    """A running server or cluster."""

    variables: dict[str, str]
    files: list[Path]


def examples(page: Path) -> list[Example]:
    """Return the examples of a page. It must have one for each mark."""
    text = page.read_text()
    found = [Example(page, bool(block[0]), *block[1:]) for block in BLOCK.findall(text)]
    if not found or len(found) != text.count(MARK):
        sys.exit(f"error: {page}: write `{MARK}: FILE: COMMAND -->` before each example")
    return found


@contextmanager
def server(directory: Path, settings: dict[str, str]) -> Iterator[subprocess.Popen[str]]:
    """Run a server process until the end of the block, with its temporary files in `directory`."""
    environment = ENVIRONMENT | settings | {"TICKETING_LOG": "error", "TMPDIR": str(directory)}
    with subprocess.Popen(SERVER, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_until_ready(process: subprocess.Popen[str], admin: str) -> None:
    """Wait until a server is ready for clients."""
    deadline = time.monotonic() + START_SECONDS_MAX
    status = [str(SERVER), "status", "--admin-socket", admin]
    while subprocess.run(status, env=ENVIRONMENT, capture_output=True, check=False).returncode:
        if process.poll() is not None or time.monotonic() > deadline:
            sys.exit(f"error: {SERVER} has ended, or is not ready after {START_SECONDS_MAX} s")
        time.sleep(POLL_SECONDS)


def start_single(stack: ExitStack, directory: Path) -> Service:
    """Start a single server without a token that allows long holds."""
    admin = str(directory / SINGLE_ADMIN_SOCKET)
    settings = {"TICKETING_LISTEN": "127.0.0.1:0", "TICKETING_ADMIN_SOCKET": admin}
    process = stack.enter_context(server(directory, settings | {"TICKETING_LONG_HOLDS": "true"}))
    wait_until_ready(process, admin)
    assert process.stdout is not None
    address = process.stdout.readline().split("listening on ")[1].split()[0]
    return Service({"TICKETING_URL": f"ticketing://{address}"}, [])


def free_addresses(count: int) -> list[str]:
    """Return addresses on a loopback host named after this process, so that no other takes them."""
    host = socket.inet_ntoa(((127 << 24) + (1 << 23) + os.getpid()).to_bytes(4, "big"))
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server((host, 0))) for _ in range(count)]
        return [f"{host}:{one.getsockname()[1]}" for one in sockets]


def make_certificates(directory: Path, host: str) -> None:
    """Write the authority ca.pem, and node.pem and node.key for a host."""
    request = "openssl req -x509 -nodes -days 1 -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    for options in (
        "-keyout ca.key -out ca.pem -subj /CN=authority -addext keyUsage=critical,keyCertSign",
        "-keyout node.key -out node.pem -subj /CN=node -CA ca.pem -CAkey ca.key "
        f"-addext subjectAltName=IP:{host} -addext basicConstraints=CA:FALSE "
        "-addext extendedKeyUsage=serverAuth",
    ):
        command = f"{request} {options}".split()
        done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
        if done.returncode:
            sys.exit(f"error: the certificates need OpenSSL 3:\n{done.stderr}")


def start_cluster(stack: ExitStack, directory: Path) -> Service:
    """Start three nodes with a token and TLS."""
    addresses = free_addresses(2 * NODE_COUNT)
    clients, peers = addresses[::2], addresses[1::2]
    make_certificates(directory, clients[0].split(":")[0])
    slots = ",".join(map("/".join, zip(clients, peers, strict=True)))
    new = [str(SERVER), "cluster", "new", "--slots", slots]
    printed = subprocess.check_output(new, env=ENVIRONMENT, text=True)
    identity = dict(re.findall(r"(\w+)=(\S+)", printed))
    identity.pop("TICKETING_URL", None)
    fingerprint = identity.pop("fingerprint")
    nodes = []
    for slot, address in enumerate(clients):
        admin = str(directory / f"{slot}.sock")
        settings = identity | {
            "TICKETING_SLOT": str(slot),
            "TICKETING_LISTEN": address,
            "TICKETING_ADMIN_SOCKET": admin,
            "TICKETING_STATE_DIR": tempfile.mkdtemp(dir=directory),
            "TICKETING_TLS_CERT": str(directory / "node.pem"),
            "TICKETING_TLS_KEY": str(directory / "node.key"),
        }
        nodes.append((stack.enter_context(server(directory, settings)), admin))
    for node in nodes:
        wait_until_ready(*node)
    token = identity["TICKETING_TOKEN"]
    query = f"fingerprint={fingerprint}&ca={quote(str(directory / 'ca.pem'))}"
    variables = {
        "TICKETING_URL": f"ticketings://{quote(token, safe='')}@{','.join(clients)}?{query}",
        "TICKETING_TOKEN": token,
        "TICKETING_FINGERPRINT": fingerprint,
    }
    return Service(variables, [directory / "ca.pem"])


def run(example: Example, service: Service, client: Path, directory: Path) -> str | None:
    """Run an example. Returns why it has failed, or None."""
    text = example.text
    # A server on this machine's default port would let such an example pass.
    if f":{DEFAULT_PORT}" in text:
        return "it has a fixed address; read the environment instead"
    (directory / example.file).parent.mkdir(parents=True, exist_ok=True)
    (directory / example.file).write_text(text)
    for file in service.files:
        (directory / file.name).write_bytes(file.read_bytes())
    with subprocess.Popen(
        ["sh", "-c", example.command],
        cwd=directory,
        env=ENVIRONMENT | service.variables | {"CLIENT": str(client)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            output = process.communicate(timeout=EXAMPLE_SECONDS_MAX)[0]
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            return f"not done after {EXAMPLE_SECONDS_MAX} s"
    if process.returncode:
        return f"exit status {process.returncode}\n{output}"
    if GRANT in text and not re.search(rf"{GRANT} [1-9]\d*", output):
        return f"it printed no token\n{output}"
    return None


def main() -> int:
    """Run all examples, and return the exit status."""
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    if not os.access(SERVER, os.X_OK):
        sys.exit(f"error: no {SERVER}: run `cargo build`, or set CONFORMANCE_SERVER to the server")
    client = Path(sys.argv[1]).resolve()
    found = [example for page in sys.argv[2:] for example in examples(Path(page))]
    status = 0
    services: dict[Path | None, Service] = {}
    with tempfile.TemporaryDirectory() as work, ExitStack() as stack:
        for example in found:
            # Each page gets its own single server, or the minimum hold of its job would skip that
            # of the next page. The pages share the cluster.
            user = None if example.needs_cluster else example.page
            if user not in services:
                start = start_cluster if example.needs_cluster else start_single
                services[user] = start(stack, Path(tempfile.mkdtemp(dir=work)))
            failure = run(example, services[user], client, Path(tempfile.mkdtemp(dir=work)))
            verdict = "ok" if failure is None else f"FAIL: {failure}"
            print(f"{example.page}: {example.file}: {verdict}", flush=True)
            status |= failure is not None
    return status


if __name__ == "__main__":
    sys.exit(main())
