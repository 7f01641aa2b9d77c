"""Runs the code of docs/src/several-clusters.md against three real clusters.

The modules `spread` and `fence` are the page's blocks. `cargo xtask docs --run` saves them.
"""

import collections
import contextlib
import itertools
import json
import re
import sqlite3

import ticketing
from fence import TABLE, TooLateError, fence
from servers import PATIENCE_SECONDS, REPOSITORY, Cluster, eventually, temporary_processes
from spread import cluster_of, hold

PAGE = (REPOSITORY / "docs" / "src" / "several-clusters.md").read_text()
ADDING = {int(step): json.loads(lists) for step, lists in re.findall(r"\| (\d) \| `(.*?)`", PAGE)}
# The cluster is removed again, so a key moves both to higher tokens and to lower ones.
STEPS = ADDING | {4: ADDING[2][::-1], 5: ADDING[1]}
OLD, NEW = ADDING[2]
KEYS = [f"order-{number}" for number in range(3000)]
MOVING = [key for key in KEYS if cluster_of(key, OLD) != cluster_of(key, NEW)]
LEASE_SECONDS = 60


def check_hashing():
    """Keys spread evenly, move only to the new cluster, and stay with their group."""
    shares = collections.Counter(cluster_of(key, NEW) for key in KEYS)
    assert all(0.9 < shares[name] * len(NEW) / len(KEYS) < 1.1 for name in NEW), shares
    assert {cluster_of(key, NEW) for key in MOVING} == set(NEW) - set(OLD)
    assert all(cluster_of(f"{key}:1", NEW[::-1]) == cluster_of(key, NEW) for key in KEYS)


def hold_in(step, brokers, key, wait=PATIENCE_SECONDS):
    """Hold a key as a client of that step does."""
    return hold(brokers, STEPS[step], key, wait=wait, lease=LEASE_SECONDS)


def is_free(step, brokers, key):
    """Try a key once. Raises the client's error during an election."""
    with contextlib.suppress(ticketing.TimeoutError), hold_in(step, brokers, key, wait=0):
        return True
    return False


def check_one_holder(brokers, key):
    """Clients of the same step and of neighbouring steps exclude each other."""
    for first, second in itertools.product(STEPS, repeat=2):
        if abs(first - second) <= 1:
            with hold_in(first, brokers, key):
                assert not eventually(is_free, second, brokers, key), (key, first, second)


def check_skipped_step(brokers, key):
    """The danger that the page describes is real."""
    with hold_in(1, brokers, key) as old, hold_in(3, brokers, key) as new:
        assert old.keys().isdisjoint(new)


def check_fencing(brokers, key):
    """While the steps overlap, each holder may write twice, and no earlier holder after it."""
    database = sqlite3.connect(":memory:")
    database.execute(TABLE)

    def may_write(step, tokens):
        with contextlib.suppress(TooLateError), database:
            fence(database, key, step, tokens)
            return True
        return False

    # In the second order, the key is not used during the steps in between.
    for steps in ([1, 1, 2, 1, 2, 3, 2, 3, 4, 3, 4, 5, 4, 5], [1, 3, 5]):
        database.execute("DELETE FROM fence")
        earlier = []
        for step in steps:
            with hold_in(step, brokers, key) as tokens:
                assert may_write(step, tokens), f"{key}: step {step} is refused"
                assert not any(may_write(*late) for late in earlier), f"{key}: late in step {step}"
                assert may_write(step, tokens), f"{key}: step {step} can write only once"
            earlier.append((step, tokens))


def main():
    check_hashing()
    with temporary_processes() as processes, contextlib.ExitStack() as stack:
        brokers = {name: stack.enter_context(Cluster(processes, name).broker()) for name in NEW}
        check_skipped_step(brokers, MOVING[0])
        for key in (MOVING[0], next(key for key in KEYS if key not in MOVING)):
            check_one_holder(brokers, key)
            check_fencing(brokers, key)


if __name__ == "__main__":
    main()
