"""Checks with random programs that no rival gets a key while an adapter promises its lock."""

import argparse
import contextlib
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from contest import contest
from programs import ADAPTERS, generate
from stalls import Stalls
from ticketing.testing import DevServer
from verdict import Verdict

PROGRAM_COUNT_DEFAULT = 150
#: Programs mostly sleep. Each needs about ten of the usual 1,024 file descriptors.
PARALLEL_COUNT_MAX = 60
#: Starting many players at once would stall the machine.
START_PAUSE_SECONDS = 0.2
#: How many runs in a row must break a promise that a stall would excuse.
CONFIRMATION_COUNT = 3
#: On a slow machine, many calls come too late to promise anything. Further batches make up for it.
BATCH_COUNT_MAX = 4

_SHARED_EVIDENCE = ("acquire", "extend", "deadline", "release", "close rival")
#: A run only passes if it has seen all of this.
REQUIRED_EVIDENCE = {
    "Lock": (*_SHARED_EVIDENCE, "add", "reacquire", "owned"),
    "AsyncLock": (*_SHARED_EVIDENCE, "add", "reacquire", "owned"),
    "redlock": (*_SHARED_EVIDENCE, "using", "signal"),
}


class Run:
    """Judges programs against one server, and counts the results for each adapter."""

    def __init__(self, server: DevServer, stalls: Stalls) -> None:
        self._server = server
        self._rival = server.broker()
        self._stalls = stalls
        self.counts = {adapter: Counter(programs=0, failed=0) for adapter in ADAPTERS}

    def judge(self, seed: int) -> Verdict:
        """Run one program. A stall of the machine counts as a pause."""
        program = generate(seed)
        # A stall of the player alone goes unnoticed, but it won't hit the same program every time.
        for _ in range(CONFIRMATION_COUNT):
            began = time.monotonic()
            history = contest(program, self._server, self._rival)
            lenient = Verdict(program, history, is_disturbed=True)
            if program.is_disturbed or lenient.has_failed:
                return lenient

            strict = Verdict(program, history, is_disturbed=False)
            if not strict.has_failed:
                break
            if self._stalls.any_since(began):
                return lenient
        return strict

    def judge_all(self, seeds: range) -> None:
        """Run programs side by side, and print those that fail."""
        with ThreadPoolExecutor(PARALLEL_COUNT_MAX) as pool:
            verdicts = []
            for seed in seeds:
                verdicts.append(pool.submit(self.judge, seed))
                time.sleep(START_PAUSE_SECONDS)

            for verdict in (future.result() for future in verdicts):
                counts = self.counts[verdict.program.adapter]
                counts.update(["programs", *verdict.evidence()])
                if verdict.has_failed:
                    counts["failed"] += 1
                    print(verdict, flush=True)

    def missing_evidence(self) -> list[str]:
        """Return what no program has tested yet."""
        return [
            f"{name} of {adapter}"
            for adapter, names in REQUIRED_EVIDENCE.items()
            for name in names
            if not self.counts[adapter][name]
        ]

    def check(self, first_seed: int, count: int) -> bool:
        """Return whether all programs pass, and have tested every kind of promise."""
        for first in range(first_seed, first_seed + BATCH_COUNT_MAX * count, count):
            print(f"seeds {first} to {first + count - 1}", flush=True)
            self.judge_all(range(first, first + count))
            if not (missing := self.missing_evidence()):
                break

        for adapter, counts in self.counts.items():
            print(f"{adapter}: {', '.join(f'{name} {total}' for name, total in counts.items())}")
        if missing:
            print(f"never tested: {', '.join(missing)}; raise --count, or see why with --only")
        return not missing and not any(counts["failed"] for counts in self.counts.values())


def main() -> bool:
    """Return whether the test has passed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="the first program's seed")
    parser.add_argument("--count", type=int, default=PROGRAM_COUNT_DEFAULT, help="how many to run")
    parser.add_argument("--only", type=int, metavar="SEED", help="run one program, and print it")
    options = parser.parse_args()
    if options.count < 1:
        parser.error(f"--count {options.count}: it must be at least 1")

    with (
        DevServer(long_holds=True) as server,
        contextlib.closing(Stalls(server.broker())) as stalls,
    ):
        run = Run(server, stalls)
        if options.only is None:
            return run.check(options.seed, options.count)

        verdict = run.judge(options.only)
        print(verdict)
        return not verdict.has_failed


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
