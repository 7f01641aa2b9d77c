"""Asks `ticketing-server history` about clusters whose nodes were killed, frozen and restarted.

`COUNT` is the number of runs, and `SEED` is the seed of the first. `SEED` alone means one run. A
seed fixes the faults but not their exact timing, so a failing run also keeps its logs.
"""

import collections
import concurrent.futures
import contextlib
import datetime
import json
import logging
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from grant_log_oracle import Oracle, Record, lines_by_token, locks, seconds
from servers import SLOTS, Cluster, Processes, eventually
from ticketing import TicketingError

# Odd seeds have a durable cluster, so two runs cover both kinds.
RUN_COUNT = 2
# One key begins with another, so that a search for a part of a key would find false rows.
KEYS = ("billing/close", "billing/close-2", "payroll/run")
# One worker takes this key without a pause, so that the default limit covers only milliseconds.
BUSY_KEY = "billing/busy"
BUSY_WORK_SECONDS = 0.003
APPLICATION = "accounts"
APPLICATION_TOKEN = "the-token-of-the-application"
WORKER_COUNT = 4
WAIT_SECONDS = 5
LEASE_SECONDS = 2
SHORT_LEASE_SECONDS = 1
OVERRUN_SECONDS = 1.3
WORK_SECONDS = (0.005, 0.03, 0.1)
# The shares of all locks that are sets, whose lease is overrun, and that an operator frees.
SET_SHARE = 0.2
OVERRUN_SHARE = 0.01
FORCED_SHARE = 0.03
LOCK_COUNT_BETWEEN_FAULTS = 30
# Long enough for an election, and for a time that is late without a mark to be wrong.
OUTAGE_SECONDS = (1.5, 2.2)
QUESTION_COUNT_PER_COLLECTION = 6
# `None` leaves the limit to the command.
LIMITS = (None, None, None, 1, 2, 50)
LIMIT_DEFAULT = 10
# By how much a wrong clock is slow or fast.
SKEW_SECONDS = (1, 1, 3, 60)
LIMIT_FOR_ALL = 10_000
PIECE_COUNT = 6
LISTED_SHARE_MIN = 2 / 3

TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z")


class LoggedCluster(Cluster):
    """A cluster that uses both log formats, and keeps the logs of its earlier processes."""

    def __init__(self, processes, **options):
        self.earlier_logs = ["" for _ in SLOTS]
        super().__init__(processes, "node", **options)

    def start(self, slot):
        """Start a process for a slot."""
        with contextlib.suppress(FileNotFoundError):
            self.earlier_logs[slot] = self.log(slot)

        rights = self.processes.directory / f"node-{slot}.rights"
        rights.touch(mode=0o600)
        rights.write_text(f"application {APPLICATION}\ntoken {APPLICATION_TOKEN}\nall-keys\n")
        self.settings["TICKETING_RIGHTS_FILE"] = str(rights)
        self.settings["TICKETING_LOG_FORMAT"] = "json" if slot % 2 else "text"
        super().start(slot)

    def broker(self, **options):
        """Return a new client that has the application's token."""
        return super().broker(token=APPLICATION_TOKEN, **options)

    def stop(self, slot):
        """Stop the process of a slot gracefully."""
        with self.processes.running[f"node-{slot}"] as process:
            process.terminate()

    def log(self, slot):
        """Return everything that the processes of a slot have logged."""
        path = self.processes.directory / f"node-{slot}.log"
        return self.earlier_logs[slot] + path.read_text()

    def wait_healthy(self):
        """Wait until the cluster can lose a node, and return the leader's slot."""
        for slot in SLOTS:
            leader = eventually(self._leader_if_healthy, slot)
        return leader

    def _leader_if_healthy(self, slot):
        status = self.admin(slot, "status", "--wait-healthy")
        leader = re.search(r"^leader_slot (\d)", status, re.MULTILINE)
        assert leader, status
        return int(leader[1])


def write_logs(directory, texts):
    """Write a file for each text into a new directory, and return their paths."""
    directory.mkdir()
    paths = [directory / f"node{index}.log" for index in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    return paths


def history(key, paths, *, at=None, limit=LIMIT_FOR_ALL):
    """Return the rows of a timeline."""
    command = ["ticketing-server", "history", key, "--json"]
    if limit:
        command += ["--limit", str(limit)]
    if at:
        command += ["--at", datetime.datetime.fromtimestamp(at, datetime.UTC).isoformat()]

    ended = subprocess.run([*command, *paths], capture_output=True, text=True)
    assert ended.returncode == 0, ended
    return [json.loads(line) for line in ended.stdout.splitlines()]


def work(cluster, record, name, dice, is_over):
    """Take locks until the run is over, and end them in all the ways that a client can see."""
    with cluster.broker(client_name=name) as broker:
        while not is_over.is_set():
            keys = dice.sample(KEYS, 2 if dice.random() < SET_SHARE else 1)
            overruns = dice.random() < OVERRUN_SHARE
            lease = SHORT_LEASE_SECONDS if overruns else LEASE_SECONDS
            try:
                ticket, hold = record.acquire(broker, name, keys, wait=WAIT_SECONDS, lease=lease)
            except TicketingError as error:
                assert error.retryable, error
                continue

            time.sleep(OVERRUN_SECONDS if overruns else dice.choice(WORK_SECONDS))
            if dice.random() < FORCED_SHARE and hold.force(cluster, dice.choice(SLOTS)):
                ticket.abandon()
            else:
                hold.release(ticket)


def hurry(cluster, record, is_over):
    """Take the busy key again and again until the run is over."""
    with cluster.broker(client_name="busy.py") as broker:
        while not is_over.is_set():
            try:
                ticket, hold = record.acquire(
                    broker, "busy.py", [BUSY_KEY], wait=WAIT_SECONDS, lease=LEASE_SECONDS
                )
            except TicketingError as error:
                assert error.retryable, error
                continue

            time.sleep(BUSY_WORK_SECONDS)
            hold.release(ticket)


@contextlib.contextmanager
def load(cluster, record, seed, *, has_busy_key=False):
    """Let workers take locks during the `with` block."""
    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(WORKER_COUNT + 1) as pool:
        workers = [
            pool.submit(work, cluster, record, name, random.Random(f"{seed} {name}"), is_over)
            for name in (f"w{index}/job.py" for index in range(WORKER_COUNT))
        ]
        if has_busy_key:
            workers.append(pool.submit(hurry, cluster, record, is_over))
        try:
            yield
        finally:
            is_over.set()
    for worker in workers:
        worker.result()


def wait_for_locks(record):
    """Wait until the workers have had some more locks."""
    start = len(record.holds)

    def expect_count():
        count = sum(BUSY_KEY not in hold.keys for hold in record.holds[start:])
        assert count >= LOCK_COUNT_BETWEEN_FAULTS, "the workers get no locks"

    eventually(expect_count)


def disturb(cluster, record, dice):
    """Kill, freeze and restart nodes, and let the cluster recover after each fault."""
    processes = cluster.processes
    kill = (cluster.kill, cluster.start)
    restart = (cluster.stop, cluster.start)
    freeze = (lambda s: processes.freeze(f"node-{s}"), lambda s: processes.thaw(f"node-{s}"))

    # Victims are counted from the leader. Only a durable cluster survives the death of a majority.
    anyone = [dice.choice(SLOTS)]
    majority = dice.sample(SLOTS, dice.choice([2, 3]))
    faults = [
        (kill, [0]),
        (freeze, [0]),
        (dice.choice([kill, freeze, restart]), anyone),
        (dice.choice([kill, freeze]) if cluster.is_durable else freeze, majority),
    ]
    dice.shuffle(faults)

    for (begin, end), victims in faults:
        wait_for_locks(record)
        leader = cluster.wait_healthy()
        slots = [(leader + victim) % len(SLOTS) for victim in victims]
        for slot in slots:
            begin(slot)
        time.sleep(dice.uniform(*OUTAGE_SECONDS))
        for slot in slots:
            end(slot)

    cluster.wait_healthy()
    wait_for_locks(record)


def run_cluster(seed, directory):
    """Return what the clients of a disturbed cluster have held, and each node's log."""
    with Record() as record, Processes(directory) as processes:
        cluster = LoggedCluster(
            processes, is_durable=seed % 2 == 1, TICKETING_LOG_GRANTS="billing/,payroll/"
        )
        with load(cluster, record, seed, has_busy_key=True):
            disturb(cluster, record, random.Random(seed))
    return record, [cluster.log(slot) for slot in SLOTS]


def rotate(logs, dice):
    """Cut each log into pieces, and return them in a random order."""
    pieces = []
    for log in logs:
        lines = log.splitlines(keepends=True)
        cuts = sorted(dice.sample(range(1, len(lines)), PIECE_COUNT - 1))
        pieces += ["".join(lines[a:b]) for a, b in zip([0, *cuts], [*cuts, None], strict=True)]
    dice.shuffle(pieces)
    return pieces


def merge(logs):
    """Return all nodes' lines in the order of their times, as a log collector would."""
    lines = [
        (stamp[0], slot, index, f"[pod/ticketing-{slot}/server] {line}\n")
        for slot, log in enumerate(logs)
        for index, line in enumerate(log.splitlines())
        if (stamp := TIMESTAMP.search(line))
    ]
    return "".join(line for *_, line in sorted(lines))


def skew(logs, dice):
    """Return the logs as they would be if the first node's clock were wrong."""
    offset = datetime.timedelta(seconds=dice.choice([-1, 1]) * dice.choice(SKEW_SECONDS))

    def shift(stamp):
        return (datetime.datetime.fromisoformat(stamp[0]) + offset).strftime("%Y-%m-%dT%T.%fZ")

    return [TIMESTAMP.sub(shift, logs[0]), *logs[1:]]


def collect(logs, dice):
    """Return the ways in which the logs may reach an operator, each as the texts of its files."""
    return {
        "wrong-clock": skew(dice.sample(logs, len(logs)), dice),
        "wrong-clock-of-two": skew(dice.sample(logs, 2), dice),
        "all": logs,
        "one-lost": dice.sample(logs, len(logs) - 1),
        "rotated": rotate(logs, dice),
        "half-of-rotated": rotate(logs, dice)[::2],
        "merged": [merge(logs)],
        # Another node's earlier line would hide a time that is late without a mark.
        **{f"only-{slot}": [logs[slot]] for slot in SLOTS},
    }


def choose_questions(record, dice):
    """Yield a key, a time and a limit. The first question shows everything about a key."""
    yield dice.choice(KEYS), None, LIMIT_FOR_ALL
    yield dice.choice(KEYS), None, dice.choice(LIMITS)

    for index in range(QUESTION_COUNT_PER_COLLECTION):
        key = dice.choice([*KEYS, BUSY_KEY])
        hold = dice.choice([hold for hold in record.holds if key in hold.keys])
        if index % 2:
            at = dice.uniform(hold.received, min(hold.endings.values()))
        else:
            at = dice.uniform(record.holds[0].asked - 1, record.holds[-1].received + 1)
        yield key, at, dice.choice(LIMITS)


def question(record, logs, directory, dice, counts):
    """Ask about each collection of the logs. Yield a kind and a report for each fault."""
    oracles = {key: Oracle(record, key) for key in (*KEYS, BUSY_KEY)}
    for collection, texts in collect(logs, dice).items():
        paths = write_logs(directory / collection, texts)
        lines = lines_by_token(texts)
        for key, at, limit in choose_questions(record, dice):
            rows = history(key, paths, at=at, limit=limit)
            for kind, fault in oracles[key].faults(
                rows, lines, at=at, limit=limit or LIMIT_DEFAULT
            ):
                yield kind, f"{collection}, {key}, at {at}, limit {limit}: {fault}"

            counts.update(timelines=1, rows=len(rows))
            # Where most of the logs are lost, a gap is often the right answer.
            is_well_kept = not collection.startswith(("only-", "half-"))
            if is_well_kept and at and (holder := oracles[key].holder(at)):
                is_listed = any(row["token"] == str(holder.token) for row in locks(rows))
                counts.update(holders=1, listed=is_listed)


def plant_faults(record, logs, directory):
    """The oracle accepts a timeline with a real gap, and rejects each falsified copy of it."""
    key = KEYS[0]
    oracle = Oracle(record, key)
    lost = oracle.tokens[len(oracle.tokens) // 2]
    texts = [re.sub(rf"(?m)^.*\b{lost}\b.*\n", "", log) for log in logs]
    rows = history(key, write_logs(directory / "one-lock-lost", texts))
    lines = lines_by_token(texts)

    def kinds(rows):
        return {kind for kind, _ in oracle.faults(rows, lines, at=None, limit=LIMIT_FOR_ALL)}

    assert not kinds(rows), list(oracle.faults(rows, lines, at=None, limit=LIMIT_FOR_ALL))
    assert "missing" in kinds([rows[0], *locks(rows), rows[-1]])

    index, row = next(
        (index, row)
        for index, row in enumerate(rows[1:-1], start=1)
        if rows[index - 1]["row"] == rows[index + 1]["row"] == "lock"
        and {"granted", "ended", "name"} <= row.keys()
        and (hold := oracle.by_token.get(int(row["token"])))
        and hold.endings.keys() == {"released"}
    )
    assert "missing" in kinds(rows[:index] + rows[index + 1 :])

    def shifted(field, by_seconds):
        moment = datetime.datetime.fromtimestamp(seconds(row[field]) + by_seconds, datetime.UTC)
        return {field: moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")}

    other = next(hold for hold in record.holds if key not in hold.keys)
    lateness = 2 + sum(end - start for start, end in record.stalls) + hold.ended_max - hold.asked
    for kind, change in [
        ("false", {"token": str(other.token)}),
        ("false", {"name": "w9/job.py"}),
        ("false", {"how": "expired"}),
        ("false", {"revoked_by": "uid 0"}),
        ("false", shifted("granted", -lateness)),
        ("late", shifted("granted", lateness)),
        ("late", shifted("ended", lateness)),
    ]:
        assert kind in kinds([*rows[:index], row | change, *rows[index + 1 :]]), change


def check_seed(seed):
    """Run a cluster, and judge its timelines. Return the counts for the summary."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="grant-log-"))
    counts = collections.Counter()
    try:
        record, logs = run_cluster(seed, directory)
        (directory / "holds.txt").write_text("".join(f"{hold}\n" for hold in record.holds))

        reports = [
            text for _, text in question(record, logs, directory, random.Random(seed), counts)
        ]
        assert not reports, "\n".join([*reports[:20], f"stalls: {record.stalls}"])
        assert counts["listed"] > LISTED_SHARE_MIN * counts["holders"], counts
        plant_faults(record, logs, directory)
    except BaseException:
        print(f"SEED={seed} has failed, and its logs are in {directory}", file=sys.stderr)
        raise

    shutil.rmtree(directory)
    return counts


if __name__ == "__main__":
    # Releases fail while the leader is down, and the client warns of each.
    logging.getLogger("ticketing").setLevel(logging.ERROR)
    first = int(os.environ.get("SEED", 0))
    count = int(os.environ.get("COUNT", 1 if "SEED" in os.environ else RUN_COUNT))
    total = sum(map(check_seed, range(first, first + count)), collections.Counter())
    print(
        f"the log of grants under faults: {total['timelines']} timelines with {total['rows']} rows"
        f" passed, and {total['listed']} of {total['holders']} holders were listed"
    )
