#!/usr/bin/env python3
"""Checks that the READMEs' programs fail if they lose their lock, and that their sales are safe.

Usage: lose_locks.py [LANGUAGE]

The clients must have been built, and $CONFORMANCE_SERVER is the server program. The section
"README examples" of conformance/DRIVER.md explains the check.
"""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import sales
from paused_run import PROMPT, ROOT, CheckError, Run
from run_examples import MARK, Example, examples

SCRIPT = Path(__file__).resolve().relative_to(ROOT)

#: The programs that the check cannot apply to, by page and file, with the reason.
EXEMPT = {
    ("clients/csharp/README.md", "Metrics.cs"): "it takes no lock",
    ("clients/javascript/README.md", "metrics.mjs"): "it takes no lock",
    ("clients/python/README.md", "metrics.py"): "it takes no lock",
    ("clients/go/gocron/README.md", "main.go"): "a scheduler must keep running after a job fails",
    ("clients/javascript/node-cron/README.md", "example.mjs"): (
        "a scheduler must keep running after a job fails"
    ),
}

#: A line that stands for a step of the work.
STEP = re.compile(r"^( *).*(fencing token|// The work\.).*\n", re.M)
#: How the clients and adapters say that a lock was lost. In C#, a cancelled token does.
LOSS = re.compile(
    "LeaseEnded|ended before the work did|its lease has ended|the lock is lost"
    "|OperationCanceledException"
)


def count_steps(example: Example) -> int:
    """Run a program that keeps its lock. It must succeed, so the pauses alone don't fail it."""
    with ExitStack() as stack:
        run = Run(stack)
        run.start(example, STEP)
        if status := run.finish():
            raise run.error(f"exit status {status}, although it kept its lock")

        if not re.search(rf"fencing token [1-9]\d*.*{PROMPT}", run.output(), re.S):
            raise run.error(
                'no step printed "fencing token" and a token; '
                f"if the program does no work under a lock, add it to EXEMPT in {SCRIPT}"
            )
        return run.step_count()


def begin_loss(example: Example, stack: ExitStack) -> Callable[[], None]:
    """Freeze a program in its last step, and return the rest of its check."""
    step_count = count_steps(example)
    run = Run(stack)
    run.start(example, STEP)
    run.freeze_in_step(step_count)
    return partial(check_loss, run)


def check_loss(run: Run) -> None:
    """Wake a frozen program once its lock has expired. It must fail, and name that cause."""
    run.await_expiry()
    earlier = run.output()

    status = run.finish()
    if status == 0:
        raise run.error("exit status 0, although it lost its lock during its last step")
    if not LOSS.search(run.output().removeprefix(earlier)):
        raise run.error(f"exit status {status}, but its error doesn't match `{LOSS.pattern}`")


def language(page: Path) -> str:
    """Return the name of the client that a README's programs use."""
    if page == Path("README.md"):
        return "python"
    return page.parts[1] if page.parts[0] == "clients" else "rust"


def all_examples() -> list[Example]:
    """Return the programs of all READMEs, including those of READMEs that git doesn't track yet."""
    search = ["git", "grep", "--untracked", "--files-with-matches", f"^{MARK}", "--", "*README.md"]
    pages = subprocess.check_output(search, text=True).splitlines()
    found = [example for page in pages for example in examples(Path(page))]

    names = [(str(example.page), example.file) for example in found]
    for page, file in EXEMPT:
        if names.count((page, file)) != 1:
            sys.exit(f"error: EXEMPT lists {file}, so {page} must have exactly one such program")
    return found


def checks(example: Example) -> Iterator[tuple[str, Callable[[ExitStack], Callable[[], None]]]]:
    """Yield the name of each check of a program, and the function that begins it."""
    page = example.page.read_text()
    before = page[: page.find(example.text)]
    name = f"{example.page}:{before.count('\n')}: {example.file}"

    if before.rpartition("\n## ")[2].startswith(sales.HEADING):
        for case in sales.cases(example):
            yield f"{name} {case.name}", partial(sales.begin, example, case)
    elif reason := EXEMPT.get((str(example.page), example.file)):
        print(f"{name} with a lost lock: does not apply, because {reason}", flush=True)
    else:
        yield f"{name} with a lost lock", partial(begin_loss, example)


def main() -> int:
    """Check the programs, and return the exit status."""
    os.chdir(ROOT)
    # Frozen programs would never end without the clean-up.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    chosen = [one for one in all_examples() if sys.argv[1:] in ([], [language(one.page)])]
    if not chosen:
        sys.exit(__doc__)

    status = 0
    begun: list[tuple[str, Callable[[], None]]] = []
    with ExitStack() as stack:
        # One program is compiled at a time, but all their leases run out side by side.
        for name, begin in (check for example in chosen for check in checks(example)):
            try:
                begun.append((name, begin(stack)))
            except CheckError as error:
                print(f"{name}: FAIL: {error}", flush=True)
                status = 1

        for name, finish in begun:
            try:
                finish()
                print(f"{name}: ok", flush=True)
            except CheckError as error:
                print(f"{name}: FAIL: {error}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
