"""Follows grant-log.md on real servers, and asks about the incidents that the log exists for."""

import datetime
import json
import logging
import os
import re
import subprocess
import time

from grant_log_faults import LIMIT_FOR_ALL, LoggedCluster, history, load, write_logs
from grant_log_oracle import LATE_SECONDS_MAX, Oracle, Record, lines_by_token, locks
from servers import REPOSITORY, SLOTS, eventually, free_address, temporary_processes
from ticketing import Broker

PAGE = (REPOSITORY / "docs" / "src" / "grant-log.md").read_text()
BLOCKS = "".join(re.findall(r"grant_log\.py -->\n```\w+\n(.*?)```", PAGE, re.DOTALL))
SETTINGS = dict(re.findall(r"^(TICKETING_\w+)=(.*)$", BLOCKS, re.MULTILINE))
[COMMAND] = re.findall(r"^ticketing-server history .*$", BLOCKS, re.MULTILINE)
[HEADING] = re.findall(r"^GRANTED .*$", BLOCKS, re.MULTILINE)
SHOWN_LINES = dict(re.findall(r"^(a lock [a-z ]+) (key=.*)$", BLOCKS, re.MULTILINE))
KEY, OTHER_KEY = "billing/close", "payroll/run"
# The page's time has this offset too.
ZONE = datetime.timezone(datetime.timedelta(hours=1))
WAIT_SECONDS = 60
LONG_LEASE_SECONDS = 250
SHORT_LEASE_SECONDS = 1
# After a start or a stall, the nodes may hold an election and then mark their lines as late.
SETTLING_SECONDS = 3
CALM_LOCK_COUNT = 30
# More than the default limit, so that a command which ignored its time would miss the holder.
LATER_LOCK_COUNT = 15


def acquire(record, broker, name, keys, lease=LONG_LEASE_SECONDS):
    """Return a ticket and its hold."""
    return record.acquire(broker, name, keys, wait=WAIT_SECONDS, lease=lease)


def expect_logged(read, message, hold):
    """Check that the log which `read` returns has this message about a lock."""
    assert re.search(rf"{message}.*{hold.token}", read()), f"not logged: {message}, {hold}"


def wait_for_line(cluster, message, hold):
    """Wait until a node has logged this message about a lock."""
    eventually(expect_logged, lambda: "".join(map(cluster.log, SLOTS)), message, hold)


def force(cluster, hold):
    """Force a release, and check that it took effect. A stalled cluster may refuse it."""
    hold.force(cluster, cluster.wait_healthy())
    expect_logged(lambda: "".join(map(cluster.log, SLOTS)), "a lock has ended", hold)


def judged_history(record, key, paths, *, at=None, limit=LIMIT_FOR_ALL):
    """Return the rows of a timeline, in which the oracle must find no fault."""
    rows = history(key, paths, at=at, limit=limit)
    lines = lines_by_token(path.read_text() for path in paths)
    faults = list(Oracle(record, key).faults(rows, lines, at=at, limit=limit))
    assert not faults, faults
    return rows


def row_of(hold, rows):
    """Return the row of a lock, which must be listed."""
    found = [row for row in locks(rows) if row["token"] == str(hold.token)]
    assert found, f"{hold} is not in {rows}"
    return found[0]


def save_logs(cluster, name):
    """Stop the cluster, which writes its last lines, and return the paths of its logs."""
    for slot in SLOTS:
        cluster.stop(slot)
    return write_logs(cluster.processes.directory / name, list(map(cluster.log, SLOTS)))


def field_names(line):
    """Return the names of a line's own fields, in either format."""
    if line.startswith("{"):
        return json.loads(line).keys() - {"timestamp", "level", "message", "target"}
    return set(re.findall(r"\b(\w+)=", line))


def follow_the_page(processes, record):
    """The page's command shows a holder, and who forced the release of a set."""
    cluster = LoggedCluster(processes, **SETTINGS)
    with cluster.broker(client_name="close.py") as broker:
        ticket, held = acquire(record, broker, "close.py", [KEY])
        while_held = datetime.datetime.now(ZONE)
        held.release(ticket)

        ticket, forced = acquire(record, broker, "close.py", [OTHER_KEY, KEY])
        eventually(force, cluster, forced)
        ticket.abandon()

        for _ in range(LATER_LOCK_COUNT):
            ticket, later = acquire(record, broker, "close.py", [KEY])
            later.release(ticket)
        wait_for_line(cluster, "a lock has ended", later)
    paths = save_logs(cluster, "page")

    operator = f"uid {os.getuid()}"
    for key in (OTHER_KEY, KEY):
        row = row_of(forced, judged_history(record, key, paths))
        assert (row["how"], row["revoked_by"]) == ("revoked", operator), row

    at = while_held.strftime("%Y-%m-%d %H:%M:%S.%f")
    command, count = re.subn(r"'\d{4}-\d\d-\d\d \d\d:\d\d(?= \+01:00')", f"'{at}", COMMAND)
    assert count == 1, COMMAND
    ended = subprocess.run(
        ["sh", "-c", command], cwd=paths[0].parent, capture_output=True, text=True
    )
    assert ended.returncode == 0 and not ended.stderr, ended
    assert ended.stdout.splitlines()[0].split() == HEADING.split(), ended
    assert re.search(rf" released +{held.token} +accounts@127\S+ +close\.py$", ended.stdout, re.M)
    assert re.search(rf" revoked by {operator} +{forced.token} ", ended.stdout), ended
    asked = while_held.astimezone(datetime.UTC).isoformat(timespec="milliseconds")
    assert f"you asked about {asked.replace('+00:00', 'Z')}" in ended.stdout, ended

    # Only the leader logs all fields, and a node that has just started adds `late`.
    lines = lines_by_token(path.read_text() for path in paths)[held.token].splitlines()
    assert SHOWN_LINES.keys() == {"a lock was granted", "a lock has ended"}, SHOWN_LINES
    for message, shown in SHOWN_LINES.items():
        logged = set().union(*(field_names(line) for line in lines if message in line))
        assert logged - {"late"} == field_names(shown), (logged, shown)


def calm_holds(record, started):
    """Return enough finished locks that are well clear of the cluster's start and of any stall."""
    disturbances = [(0, started), *record.stalls, (time.time(), time.time())]
    holds = [
        hold
        for hold in list(record.holds)
        if all(
            hold.ended_max + LATE_SECONDS_MAX < start or hold.asked > end + SETTLING_SECONDS
            for start, end in disturbances
        )
    ]
    assert len(holds) >= CALM_LOCK_COUNT, f"the machine keeps stalling: {record.stalls}"
    return holds


def stay_calm(processes, record):
    """Without faults, a timeline has no gap in the middle, and its times are exact."""
    cluster = LoggedCluster(processes, **SETTINGS)
    cluster.wait_healthy()
    with load(cluster, record, seed=0):
        holds = eventually(calm_holds, record, time.time())
    paths = save_logs(cluster, "calm")

    for key in {key for hold in holds for key in hold.keys}:
        rows = judged_history(record, key, paths)
        assert rows[1:-1] == locks(rows), rows
        for row in (row_of(hold, rows) for hold in holds if key in hold.keys):
            assert {"granted", "ended", "name"} <= row.keys(), row


def hold_across_restarts(processes, record, *, is_durable):
    """A lock that is held while each node restarts is shown with its grant and its end."""
    cluster = LoggedCluster(processes, is_durable=is_durable, **SETTINGS)
    with cluster.broker(client_name="close.py") as broker:
        ticket, hold = acquire(record, broker, "close.py", [KEY])
        wait_for_line(cluster, "a lock was granted", hold)
        for slot in SLOTS:
            cluster.wait_healthy()
            cluster.stop(slot)
            cluster.start(slot)

        cluster.wait_healthy()
        while_held = time.time()
        hold.release(ticket)
        wait_for_line(cluster, "a lock has ended", hold)

    rows = judged_history(record, KEY, save_logs(cluster, "restarts"), at=while_held, limit=1)
    row = row_of(hold, rows)
    granted = datetime.datetime.fromisoformat(row.get("granted") or row["granted_before"])
    assert granted.timestamp() < while_held, row
    assert (row["name"], row["how"]) == ("close.py", "released"), row
    assert "ended" in row or "ended_before" in row, row


def start_single(processes, name, address):
    """Start a server that knows of no earlier locks, and return the path of its log."""
    socket = str(processes.directory / f"{name}.socket")
    flags = ["--listen", address, "--admin-socket", socket, "--on-missing-state", "grant"]
    processes.start(name, "ticketing-server", *flags, **SETTINGS)
    return processes.directory / f"{name}.log"


def overrun_a_lease(processes, record):
    """Both holders are shown when the first one goes on working after its lease."""
    address = free_address()
    log = start_single(processes, "single", address)
    with (
        Broker(address, client_name="slow.py") as slow,
        Broker(address, client_name="next.py") as waiter,
    ):
        # A stall can use up so short a lease before the client sees the grant.
        kept, first = eventually(acquire, record, slow, "slow.py", [KEY], SHORT_LEASE_SECONDS)
        ticket, second = acquire(record, waiter, "next.py", [KEY])
        while_both_work = time.time()
        assert not eventually(kept.release)
        second.release(ticket)
        eventually(expect_logged, log.read_text, "a lock has ended", second)

    rows = judged_history(record, KEY, [log], at=while_both_work, limit=2)
    shown = [(row["name"], row["how"]) for row in (row_of(first, rows), row_of(second, rows))]
    assert shown == [("slow.py", "expired"), ("next.py", "released")], rows


def crash_a_plain_server(processes, record):
    """Both holders are shown when a server forgets the first one's lock in a crash."""
    address = free_address()
    logs = [start_single(processes, "crashed", address)]
    with Broker(address, client_name="old.py") as old, Broker(address, client_name="new.py") as new:
        kept, first = acquire(record, old, "old.py", [KEY])
        eventually(expect_logged, logs[0].read_text, "a lock was granted", first)
        with processes.running["crashed"] as process:
            process.kill()

        logs.append(start_single(processes, "restarted", address))
        ticket, second = acquire(record, new, "new.py", [KEY])
        while_both_work = time.time()
        second.release(ticket)
        for _ in range(LATER_LOCK_COUNT):
            ticket, later = acquire(record, new, "new.py", [KEY])
            later.release(ticket)
        kept.abandon()
        eventually(expect_logged, logs[1].read_text, "a lock has ended", later)

    # The oracle can't judge this timeline, since it assumes that a key has one lock at a time.
    paths = write_logs(processes.directory / "crash", ["".join(log.read_text() for log in logs)])
    rows = history(KEY, paths, at=while_both_work, limit=2)
    assert [row["row"] for row in rows[:4]] == ["gap", "lock", "gap", "lock"], rows
    assert row_of(first, rows)["name"] == "old.py", rows
    assert not row_of(first, rows).keys() & {"ended", "ended_before", "how"}, rows
    assert row_of(second, rows)["name"] == "new.py", rows

    # The later locks fill the default limit, but the first holder may still be working.
    rows = history(KEY, paths, limit=None)
    assert [row["row"] for row in rows[:5]] == ["gap", "lock", "gap", "more", "lock"], rows
    assert rows[1] == row_of(first, rows), rows


def run(scenario, **options):
    """Run a scenario with its own servers and record."""
    with Record() as record, temporary_processes() as processes:
        scenario(processes, record, **options)


if __name__ == "__main__":
    # The client warns of each lost connection and each overrun lease.
    logging.getLogger("ticketing").setLevel(logging.ERROR)
    run(follow_the_page)
    run(stay_calm)
    run(hold_across_restarts, is_durable=True)
    run(hold_across_restarts, is_durable=False)
    run(overrun_a_lease)
    run(crash_a_plain_server)
    print("the log of grants: passed")
