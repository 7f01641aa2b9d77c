"""Prints what scripts and monitors use of both programs, one entry a line: programs_api.py FOLDER

FOLDER has `ticketing-server` and `ticketing`. They are run, as a single server and as a cluster.
"""

import json
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from os import getpid
from pathlib import Path

Variables = dict[str, str]

PATIENCE_SECONDS = 60
POLL_SECONDS = 0.05
CRATES = Path(__file__).resolve().parents[2] / "crates"
SERVER, CLIENT = "ticketing-server", "ticketing"
TOKEN = "a-token-for-this-listing"
# A loopback host of this process alone, so that no other takes its free ports.
HOST = socket.inet_ntoa(((127 << 24) + (1 << 23) + getpid()).to_bytes(4, "big"))
# What the help does not show.
HIDDEN = ["--tls=off", "--tls=system", "--tls=insecure"]
# Every command of the server except `dev` accepts these flags, even if its help leaves them out.
SHARED = {
    "--admin-socket": "admin",
    "--env-file": "/dev/null",
    "--listen": "127.0.0.1:1",
    "--operator-token-file": "token",
}
# The values of these labels are data.
OPEN_LABELS = {"le", "slot", "version"}
OPTION = re.compile(r"^ {2,6}(?:(-\w), )?(--[\w-]+|[<\[][A-Z_]+[>\]](?:\.\.\.)?)( \[?<)?", re.M)


class Programs:
    """Runs the programs without the caller's settings, with their files in one directory."""

    def __init__(self, folder: Path, home: Path) -> None:
        self.folder, self.home = folder, home

    def command(self, line: str) -> list[str]:
        program, *arguments = line.split()
        return [str(self.folder / program), *arguments]

    def environment(self, variables: Variables) -> Variables:
        return {"PATH": "/usr/bin:/bin", "TMPDIR": str(self.home)} | variables

    def run(self, line: str, variables: Variables) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self.command(line),
            env=self.environment(variables),
            capture_output=True,
            text=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )

    def wait_for(self, pattern: str, line: str, variables: Variables) -> str:
        """Repeats a command until its output matches."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not re.search(pattern, (done := self.run(line, variables)).stdout, re.M):
            if time.monotonic() > deadline:
                sys.exit(f"error: `{line}` does not print {pattern}:\n{done.stdout}{done.stderr}")
            time.sleep(POLL_SECONDS)
        return done.stdout

    @contextmanager
    def start(self, line: str, variables: Variables) -> Iterator[subprocess.Popen[str]]:
        environment = self.environment(variables)
        with subprocess.Popen(
            self.command(line), env=environment, stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                yield process
            finally:
                process.kill()

    def settings(self, name: str, listen: str, http: str) -> Variables:
        return {
            "TICKETING_LISTEN": listen,
            "TICKETING_HTTP_LISTEN": http,
            "TICKETING_STATE_DIR": str(self.home / name),
            "TICKETING_ADMIN_SOCKET": str(self.home / f"{name}.admin"),
            "TICKETING_MEMORY_LIMIT": "400M",
            "TICKETING_LOG": "error",
        }


def free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [f"{HOST}:{each.getsockname()[1]}" for each in sockets]


def flags(programs: Programs, command: str) -> Iterator[str]:
    """The flags of a command and its subcommands, with their variables, defaults and values."""
    text = programs.run(f"{command} --help", {}).stdout
    yield f"{command}: command"
    options = list(OPTION.finditer(text))
    ends = [option.start() for option in options[1:]] + [len(text)]
    usage = re.findall(r"^Usage: .*", text, re.M)[0].partition("[-- ")[0]
    required = re.findall(r"(?<!\S)(--[\w-]+|<[A-Z_]+>)", usage)
    yield f"{command}: requires {{{', '.join(required)}}}"
    for option, end in zip(options, ends, strict=True):
        short, name, value = option.groups()
        kind = {None: "no value", " <": "a value", " [<": "an optional value"}[value]
        yield f"{command} {name}: " + (f"takes {kind}" if name.startswith("--") else "argument")
        if value == " [<":
            yield from (f"{command} {name}: takes {each}" for each in ("no value", "a value"))
        if short:
            yield f"{command} {name}: short {short}"
        about = text[option.end() : end]
        unwrapped = " ".join(about.split())
        for variable in re.findall(r"\[env: (\w+)", unwrapped):
            yield f"{command} {name}: variable {variable}"
        # A default in words is part of the description.
        for default in re.findall(r"\[default: (\S+)\]", unwrapped):
            yield f"{command} {name}: default {default}"
        listed = ", ".join(re.findall(r"\[possible values: ([^]]+)\]", unwrapped)).split(", ")
        for choice in filter(None, listed + re.findall(r"^ +- ([\w-]+)(?::|$)", about, re.M)):
            yield f"{command} {name}: value {choice}"
    section = re.search(r"^Commands:\n((?:.+\n)+)", text, re.M)
    for name in re.findall(r"^  (\S+)", section[1] if section else "", re.M):
        if name != "help":
            yield from flags(programs, f"{command} {name}")


def hidden_flags(programs: Programs) -> Iterator[str]:
    for command in (f"{CLIENT} lock", f"{CLIENT} ping"):
        for flag in HIDDEN:
            if programs.run(f"{command} {flag} --help", {}).returncode == 0:
                yield f"{command}: accepts {flag}"


def shared_flags(programs: Programs, entries: set[str]) -> Iterator[str]:
    """Repeats the server's entries of each shared flag for the commands that accept the flag."""
    commands = re.findall(rf"^({SERVER} (?!dev).+): command$", "\n".join(entries), re.M)
    for flag, value in SHARED.items():
        own = [entry for entry in entries if entry.startswith(f"{SERVER} {flag}: ")]
        for command in commands:
            if programs.run(f"{command} {flag}={value} --help", {}).returncode == 0:
                yield from (command + entry.removeprefix(SERVER) for entry in own)


def defined_exit_codes() -> Iterator[str]:
    """Some of them need a faulty server. The tests of the programs provoke those."""
    patterns = {
        "cli": r"const (\w+): Code = Code\((\d+)\)",
        "server": r"const EXIT_(\w+): u8 = (\d+)",
    }
    for (crate, pattern), program in zip(patterns.items(), (CLIENT, SERVER), strict=True):
        for file in (CRATES / crate / "src").rglob("*.rs"):
            for name, code in re.findall(pattern, file.read_text(encoding="utf-8")):
                yield f"{program}: exit code {name} = {code}"


def log_targets() -> Iterator[str]:
    """`cargo xtask tidy` checks that the server's log statements use no others."""
    text = (CRATES / "server/src/log_targets.rs").read_text(encoding="utf-8")
    return (f"{SERVER}: log target {name}" for name in re.findall(r'&str =\s+"(.+)";', text))


def exit_codes(programs: Programs, cases: dict[str, tuple[str, Variables]]) -> Iterator[str]:
    for case, (line, variables) in cases.items():
        yield f"{line.split()[0]}: exits with {programs.run(line, variables).returncode} {case}"


def named_values(subject: str, text: str) -> Iterator[str]:
    return (f"{subject}: prints {name}=" for name in re.findall(r"(\w+)=", text))


def start_line(subject: str, process: subprocess.Popen[str]) -> Iterator[str]:
    line = process.stdout.readline() if process.stdout else ""
    yield f"{subject}: prints {line.partition(HOST)[0]}ADDRESS"
    yield from named_values(subject, line)


def status_lines(mode: str, text: str) -> Iterator[str]:
    for line in text.splitlines():
        name, _, rest = line.partition(" ")
        subject = f"{SERVER} status, {mode}"
        yield f"{subject}: line {name}"
        if name not in ("fault", "waiting_for"):
            yield from named_values(f"{subject}, line {name}", rest)


def json_fields(subject: str, value: object) -> Iterator[str]:
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from json_fields(f"{subject}.{name}", inner)
    else:
        yield f"{subject}: {type(value).__name__}"


def get(address: str, path: str) -> tuple[int, str, str]:
    with closing(HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        media_type = response.headers.get_content_type()
        return response.status, media_type, response.read().decode()


def routes(state: str, address: str) -> Iterator[str]:
    """Tries each path that stands in the same source file as that of the metrics."""
    texts = [file.read_text(encoding="utf-8") for file in (CRATES / "server/src").rglob("*.rs")]
    text = "".join(text for text in texts if '"/metrics" =>' in text)
    for path in re.findall(r'"(/[\w./-]*)"', text):
        status, media_type, _ = get(address, path)
        yield f"route {path}, {state}: {status} {media_type}"


def metrics(mode: str, address: str) -> Iterator[str]:
    text = get(address, "/metrics")[2]
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.M):
        yield f"metric {name}, {mode}: {kind}"
    for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.M):
        pairs = re.findall(r'(\w+)="([^"]*)"', labels)
        shown = [label if label in OPEN_LABELS else f"{label}={value}" for label, value in pairs]
        yield f"metric {name}, {mode}: series {{{', '.join(shown)}}}"


def certificate(home: Path) -> Variables:
    key, chain = str(home / "key.pem"), str(home / "certificate.pem")
    request = "openssl req -x509 -nodes -days 90 -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    more = ["-subj", "/CN=server", "-addext", "basicConstraints=CA:FALSE"]
    more += ["-addext", "subjectAltName=DNS:server.example", "-keyout", key, "-out", chain]
    subprocess.run(request.split() + more, capture_output=True, check=True)
    return {"TICKETING_TLS_CERT": chain, "TICKETING_TLS_KEY": key}


def locks(programs: Programs, server: Variables, client: Variables) -> Iterator[str]:
    """What is shown while a key has a holder and a waiter."""
    hold = f"{CLIENT} lock key --wait 250s --lease 250s -- sleep 250"
    with programs.start(hold, client):
        programs.wait_for("key", f"{SERVER} locks --json", server)
        with programs.start(hold, client):
            lines = programs.wait_for(r"\}\n\{", f"{SERVER} locks key --json", server).splitlines()
            for name, line in zip(("key", "waiter"), lines, strict=True):
                yield from json_fields(f"{SERVER} locks --json, {name}", json.loads(line))
            taken = {"if the key is taken": (f"{CLIENT} lock key --wait 0s -- true", client)}
            yield from exit_codes(programs, taken)


def single(programs: Programs) -> Iterator[str]:
    listen, http, unused = free_addresses(3)
    (programs.home / "tokens").write_text(TOKEN)
    server = programs.settings("single", listen, http) | certificate(programs.home)
    server["TICKETING_TOKEN_FILE"] = str(programs.home / "tokens")
    client = {"TICKETING_ADDRESSES": listen, "TICKETING_TLS": "insecure", "TICKETING_TOKEN": TOKEN}
    unknown = server | {"TICKETING_UNKNOWN": "1"}
    lock, status = f"{CLIENT} lock other --wait 5s --", f"{SERVER} status"
    programs.run(f"{SERVER} init", server)
    with programs.start(SERVER, server) as process:
        yield from start_line(f"{SERVER}, single", process)
        programs.wait_for("^ready true", status, server)
        for name in re.findall(r"^TICKETING_\w+", programs.run(f"{lock} env", client).stdout, re.M):
            if name not in client:
                yield f"{CLIENT} lock: sets {name}"
        cases = {
            "if the command does": (f"{lock} false", client),
            "if the command is missing": (f"{lock} ./missing", client),
            "if the command cannot start": (f"{lock} /", client),
            "for a wrong token": (f"{lock} true", client | {"TICKETING_TOKEN": TOKEN.upper()}),
            "without a server": (f"{CLIENT} lock key --wait 1s --addresses {unused} -- true", {}),
            "for an unknown flag": (f"{CLIENT} --unknown", {}),
            "for an unknown variable": (SERVER, unknown),
            "from check for an unknown variable": (f"{SERVER} check", unknown),
            "from status if ready": (status, server),
            "from release of a free key": (f"{SERVER} release other --token 1", server),
        }
        yield from exit_codes(programs, cases)
        yield from locks(programs, server, client)
        # These count what the clients above have done, also by chance. The metrics name them all.
        lines = programs.run(status, server).stdout
        yield from status_lines("single", re.sub(r"(?m)^(handshake|ended)_.*\n", "", lines))
        fields = json.loads(programs.run(f"{status} --json", server).stdout)
        steady = {name: fields[name] for name in fields if not re.match("handshake|ended", name)}
        yield from json_fields(f"{status} --json, single", steady)
        yield from routes("ready", http)
        yield from metrics("single", http)
    with programs.start(SERVER, server) as process:
        yield from status_lines("single", programs.wait_for("^ready false", status, server))
        yield from exit_codes(programs, {"from status if not ready": (status, server)})
        yield from routes("not ready", http)
        process.terminate()
        yield f"{SERVER}: exits with {process.wait(PATIENCE_SECONDS)} after SIGTERM"


def dev(programs: Programs) -> Iterator[str]:
    with programs.start(f"{SERVER} dev --nodes 3 --tls", {}) as process:
        line = process.stdout.readline() if process.stdout else ""
        yield from named_values(f"{SERVER} dev", line)
        process.terminate()
        yield f"{SERVER} dev: exits with {process.wait(PATIENCE_SECONDS)} after SIGTERM"


def written_files(programs: Programs) -> Iterator[str]:
    commands = {"certificates": "--hosts a", "cluster new --tls": "--slots a,b,c"}
    for number, (command, hosts) in enumerate(commands.items()):
        out = programs.home / f"out-{number}"
        programs.run(f"{SERVER} {command} {hosts} --out {out}", {})
        for path in [*out.iterdir(), *out.glob("slot-0/*")]:
            yield f"{SERVER} {command}: writes {path.relative_to(out)}"


def cluster(programs: Programs) -> Iterator[str]:
    addresses = free_addresses(9)
    clients, peers, http = addresses[:3], addresses[3:6], addresses[6:]
    slots = ",".join(map("/".join, zip(clients, peers, strict=True)))
    printed = programs.run(f"{SERVER} cluster new --slots {slots}", {}).stdout
    yield from named_values(f"{SERVER} cluster new", printed)
    identity = dict(re.findall(r"^(\w+)=(\S+)", printed, re.M))
    nodes = [
        identity | programs.settings(f"node-{slot}", *pair) | {"TICKETING_SLOT": str(slot)}
        for slot, pair in enumerate(zip(clients, http, strict=True))
    ]
    show = f"{SERVER} cluster show"
    yield from named_values(show, programs.run(show, nodes[0]).stdout)
    status = f"{SERVER} status"
    with ExitStack() as stack:
        processes = [stack.enter_context(programs.start(SERVER, node)) for node in nodes]
        yield from start_line(f"{SERVER}, cluster", processes[0])
        for node in nodes:
            yield from status_lines("cluster", programs.wait_for("^healthy true", status, node))
        yield from leader_only(programs, nodes)
        for process, lines in (
            (processes[2], ["missing", "fault"]),
            (processes[1], ["waiting_for"]),
        ):
            process.kill()
            for line in lines:
                yield from status_lines("cluster", programs.wait_for(f"^{line} ", status, nodes[0]))


def leader_only(programs: Programs, nodes: list[Variables]) -> list[str]:
    """Only a leader shows the lag of the members. On a busy machine it may change meanwhile."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        for node in nodes:
            before = programs.run(f"{SERVER} status", node).stdout
            found = list(metrics("cluster", node["TICKETING_HTTP_LISTEN"]))
            texts = [before, programs.run(f"{SERVER} status", node).stdout]
            terms = {term for text in texts for term in re.findall(r"^term .*", text, re.M)}
            if all("\nrole leader\n" in text for text in texts) and len(terms) == 1:
                return found + list(status_lines("cluster", before))
    sys.exit("error: no node shows `role leader`")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as home:
        programs = Programs(Path(sys.argv[1]).resolve(), Path(home))
        entries = {*flags(programs, SERVER), *flags(programs, CLIENT), *hidden_flags(programs)}
        entries |= set(shared_flags(programs, entries))
        entries |= {*defined_exit_codes(), *single(programs), *cluster(programs)}
        entries |= {*dev(programs), *written_files(programs), *log_targets()}
    print(*sorted(entries), sep="\n")


if __name__ == "__main__":
    main()
