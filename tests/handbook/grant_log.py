"""Runs the commands of grant-log.md on a real cluster's logs, and on logs with planted gaps."""

import concurrent.futures
import contextlib
import datetime
import itertools
import json
import logging
import re
import subprocess
import threading
import time

from servers import REPOSITORY, SLOTS, Cluster, eventually, temporary_processes
from ticketing import TicketingError

PAGE = (REPOSITORY / "docs" / "src" / "grant-log.md").read_text()
ASK, LIST_GAPS = re.findall(r"grant_log\.py -->\n```sh\n(.*?)```", PAGE, re.DOTALL)
SETTINGS = dict(re.findall(r"^(TICKETING_\w+)=(.*)$", PAGE, re.MULTILINE))
SHOWN_LINES = re.findall(r"^(a lock [a-z ]+) (key=.*)$", PAGE, re.MULTILINE)
KEY, NOON = "billing/close", "2027-01-04T12:00:00Z"
WORKER_COUNT = 3
LOCK_COUNT_PER_PHASE = 100
# The command takes whole seconds, so a state must last longer than that to be asked about.
STATE_SECONDS = 1.1


def shell(directory, command):
    """Run a command that must succeed, and return its lines."""
    ended = subprocess.run(["sh", "-c", command], cwd=directory, capture_output=True, text=True)
    assert ended.returncode == 0 and not ended.stderr, ended
    return ended.stdout.splitlines()


def ask(directory, at=NOON, node_count=3):
    """Return the first word of the command's answer, and its objects."""
    command = ASK.replace(NOON, at).replace("nodes 3", f"nodes {node_count}")
    verdict, *lines = shell(directory, command)
    return re.match(r"\w+", verdict)[0], [json.loads(line) for line in lines]


def moment():
    """Return a time, and let nothing happen around it."""
    time.sleep(STATE_SECONDS)
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    time.sleep(STATE_SECONDS)
    return now


def admin(cluster, slot, *arguments):
    """Run one of the server's commands on a node."""
    socket = cluster.processes.directory / f"node-{slot}.socket"
    command = ["ticketing-server", *arguments, "--admin-socket", socket]
    ended = subprocess.run(command, capture_output=True, text=True)
    assert ended.returncode == 0, ended
    return ended.stdout


@contextlib.contextmanager
def load(broker, tokens):
    """Let workers take locks, and add each fencing token that they receive to a list."""
    is_over = threading.Event()

    def work():
        while not is_over.is_set():
            with (
                contextlib.suppress(TicketingError),
                broker.acquire("payroll/run", wait=5, lease=5) as ticket,
            ):
                tokens.append(str(ticket.token))
                is_over.wait(0.005)

    with concurrent.futures.ThreadPoolExecutor(WORKER_COUNT) as pool:
        workers = [pool.submit(work) for _ in range(WORKER_COUNT)]
        try:
            yield
        finally:
            is_over.set()
    for worker in workers:
        worker.result()


def expect_count(tokens, count):
    """Check that the workers have had so many locks."""
    assert len(tokens) >= count


def expect_grants(log, tokens):
    """Check that a log has the grant of each token."""
    logged = re.findall(r'"a lock was granted".*?"token":"(\d+)"', log.read_text())
    assert set(tokens) <= set(logged), f"{log.name} lacks {set(tokens) - set(logged)}"


def lose_the_leader(processes):
    """A key is held while the leader is killed under load, and is then freed by force."""
    directory = processes.directory
    cluster = Cluster(processes, "node", is_durable=True, **SETTINGS)
    status = eventually(admin, cluster, 0, "status", "--wait-healthy")
    leader = int(re.search(r"^leader_slot (\d)", status, re.MULTILINE)[1])
    survivors = [slot for slot in SLOTS if slot != leader]

    tokens = []
    with cluster.broker(client_name="close.py") as broker:
        before = moment()
        held = broker.acquire(KEY, wait=60, lease=200)
        with load(broker, tokens):
            eventually(expect_count, tokens, LOCK_COUNT_PER_PHASE)
            while_held = moment()
            cluster.kill(leader)
            eventually(expect_count, tokens, len(tokens) + LOCK_COUNT_PER_PHASE)
        admin(cluster, survivors[0], "release", KEY, "--token", str(held.token))
        after = moment()
        with broker.acquire("payroll/run", wait=60, lease=5) as last:
            tokens.append(str(last.token))
    for slot in survivors:
        eventually(expect_grants, directory / f"node-{slot}.log", tokens)

    verdict, lines = ask(directory, while_held)
    assert verdict == "held" and {line["token"] for line in lines} == {str(held.token)}, lines
    grant, *ends = lines
    assert grant["name"] == "close.py", grant
    assert {end.get("how") for end in ends} == {None, "revoked"}, ends
    assert any("an operator has released" in end["message"] for end in ends), ends
    assert ask(directory, after) == ("free", lines)
    assert ask(directory, before) == ("unknown", [])
    assert not shell(directory, LIST_GAPS)

    # The page's lines have the fields of the leader's. This client has no application.
    logged = shell(directory, f"grep -F payroll/run node-{leader}.log")[:2]
    for (message, fields), line in zip(SHOWN_LINES, map(json.loads, logged), strict=True):
        names = set(re.findall(r"(\w+)=", fields)) - {"application"}
        assert line["message"] == message, line
        assert line.keys() == names | {"timestamp", "level", "message", "target"}, line


def write_logs(directory, *logs):
    """Write a file for each text. `11:58+1#7` means that line 7 grants token 1 at that time.

    A `-` is the end of the token's lock, and a `*` is a line about another key. A final `L` marks a
    late line.
    """
    for path in directory.glob("node*.log"):
        path.unlink()
    for slot, log in enumerate(logs):
        lines = ["ticketing-server listening on 127.0.0.1:5225", "7"]
        for at, kind, token, number, late in re.findall(r"(\S+)([-+*])(\d+)#(\d+)(L?)", log):
            line = {"timestamp": f"2027-01-04T{at}:00.000000Z", "message": kind, "token": token}
            line |= {"key": "other" if kind == "*" else KEY, "number": int(number)}
            line |= {"late": True} if late else {}
            lines.append(json.dumps(line | ({"how": "released"} if kind == "-" else {})))
        (directory / f"node-{slot}.log").write_text("\n".join(lines) + "\n")


def plant_gaps(directory):
    """Whatever is missing or late, the answer is right or unknown."""
    free = "11:50+1#1 11:55-1#2 12:10*2#3"
    held = "11:50+1#1 11:55-1#2 11:58+2#3 12:10-2#4"
    late = "11:50+1#1 12:05-1#2 12:05+2#3 12:10-2#4"
    for expected, node_count, logs in [
        ("free 1", 1, [free]),
        ("held 2", 1, [held]),
        ("held 2", 3, [held, held]),
        ("held 2", 3, [held, late, held]),
        ("unknown", 3, [late]),
        ("unknown", 3, [held, late, late]),
        ("unknown", 5, [held, held]),
        ("unknown", 1, [""]),
        # The leader died after a grant, which the others only applied after an election.
        ("unknown", 3, ["11:50+1#1 11:55-1#2 12:05+2#3L 12:10-2#4"] * 2),
        ("held 2", 3, ["11:50+1#1 11:55-1#2 11:58+2#3L 12:10-2#4"] * 2),
        # A crash, after which the lock never gets an end.
        ("unknown", 1, ["11:50+1#1 12:05*2#1"]),
        ("unknown", 1, ["11:50+1#1"]),
        # A new identity has lower tokens.
        ("held 3", 1, ["11:40+9#1 11:45-9#2 11:58+3#1 12:10-3#2"]),
    ]:
        write_logs(directory, *logs)
        verdict, lines = ask(directory, node_count=node_count)
        found = " ".join([verdict, *{line["token"] for line in lines}])
        assert found == expected, f"{found}, not {expected}, for {logs}"

    for kept in itertools.product([False, True], repeat=len(held.split())):
        write_logs(directory, " ".join(itertools.compress(held.split(), kept)))
        expected = "held" if kept[2] and kept[3] else "unknown"
        assert ask(directory, node_count=1)[0] == expected, kept

    write_logs(directory, held, "11:50+1#1 11:58+2#3 12:05*3#0")
    gaps = [re.findall(r"node-\d|\d\d:\d\d(?=:)", line) for line in shell(directory, LIST_GAPS)]
    assert gaps == [["node-1", "11:50", "11:58"], ["node-1", "11:58", "12:05"]], gaps

    local_time = ASK.replace(NOON, "'2027-01-04 12:00'")
    ended = subprocess.run(["sh", "-c", local_time], cwd=directory, capture_output=True)
    assert ended.returncode != 0 and not ended.stdout, ended


if __name__ == "__main__":
    # Releases fail while the leader is down, and the client warns of each.
    logging.getLogger("ticketing").setLevel(logging.ERROR)
    with temporary_processes() as running:
        plant_gaps(running.directory)
    with temporary_processes() as running:
        lose_the_leader(running)
    print("the log of grants: passed")
