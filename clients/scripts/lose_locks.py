#!/usr/bin/env python3
"""Checks that the READMEs' programs fail if they lose their lock.

Usage: lose_locks.py [LANGUAGE]

The clients must have been built, and $CONFORMANCE_SERVER is the server program. The section
"README examples" of conformance/DRIVER.md explains the check.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from run_examples import (
    ENVIRONMENT,
    EXAMPLE_SECONDS_MAX,
    MARK,
    POLL_SECONDS,
    SERVER,
    SINGLE_ADMIN_SOCKET,
    Example,
    examples,
    start_single,
)

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = Path(__file__).resolve().relative_to(ROOT)
#: Each look at the server's locks starts a process.
EXPIRY_POLL_SECONDS = 1.0

#: The programs that the check cannot apply to, by page and file, with the reason.
EXEMPT = {
    ("clients/csharp/README.md", "Metrics.cs"): "it does no work under its lock",
    ("clients/javascript/README.md", "metrics.mjs"): "it takes no lock",
    ("clients/python/README.md", "metrics.py"): "it takes no lock",
    ("clients/go/gocron/README.md", "main.go"): "a scheduler must keep running after a job fails",
    ("clients/javascript/node-cron/README.md", "example.mjs"): (
        "a scheduler must keep running after a job fails"
    ),
}

#: A line that stands for a step of the work.
STEP = re.compile(r"^( *).*(fencing token|// The work\.).*\n", re.M)
#: What a program prints at the end of each step.
PROMPT = "<step>"
#: By file suffix, a statement that prints the prompt and waits for a line or the end of its input.
PAUSES = {
    ".c": f'puts("{PROMPT}"); fflush(stdout); getchar();',
    ".cpp": f'std::cout << "{PROMPT}" << std::endl; std::cin.get();',
    ".cs": f'Console.WriteLine("{PROMPT}"); Console.ReadLine();',
    ".go": f'fmt.Println("{PROMPT}"); fmt.Scanln()',
    ".java": f'System.out.println("{PROMPT}"); '
    "try { System.in.read(); } catch (java.io.IOException e) { throw new Error(e); }",
    ".kt": f'println("{PROMPT}"); readlnOrNull(); Unit',
    ".mjs": f'console.log("{PROMPT}"); readSync(0, Buffer.alloc(1));',
    ".py": f'print("{PROMPT}", flush=True); __import__("sys").stdin.readline()',
    ".rb": f'puts "{PROMPT}"; $stdout.flush; $stdin.gets',
    ".rs": f'println!("{PROMPT}"); std::io::stdin().read_line(&mut String::new()).unwrap();',
}
#: How the clients and adapters say that a lock was lost. In C#, a cancelled token does.
LOSS = re.compile(
    "LeaseEnded|ended before the work did|its lease has ended|the lock is lost"
    "|OperationCanceledException"
)


class CheckError(Exception):
    """Why a program has failed the check."""


class Run:
    """A program that pauses at the end of each step, with a server of its own."""

    def __init__(self, stack: ExitStack, example: Example) -> None:
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        service = start_single(stack, self.directory)

        project = self.directory / "project"
        (project / example.file).parent.mkdir(parents=True)
        (project / example.file).write_text(with_pauses(example))

        parts = example.page.parts
        client = ROOT.joinpath(*parts[:2]) if parts[0] == "clients" else ROOT
        paths = {"CLIENT": str(client), "REPOSITORY": str(ROOT)}
        with (self.directory / "output").open("w") as output:
            process = subprocess.Popen(
                ["sh", "-c", example.command],
                bufsize=0,
                cwd=project,
                env=ENVIRONMENT | service.variables | paths,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self.process = stack.enter_context(process)
        stack.callback(self.send, signal.SIGKILL)

    def output(self) -> str:
        """Return all that the command has printed so far."""
        return (self.directory / "output").read_text(errors="replace")

    def step_count(self) -> int:
        """Count the prompts so far, apart from those that a compiler's warning quotes."""
        return self.output().count(f"{PROMPT}\n")

    def error(self, problem: str) -> CheckError:
        """Return an error that includes the output."""
        return CheckError(f"{problem}\n{self.output()}")

    def has_ended(self) -> bool:
        """Return whether the command has exited."""
        return self.process.poll() is not None

    def send(self, number: signal.Signals) -> None:
        """Send a signal to all processes of the command."""
        if not self.has_ended():
            os.killpg(self.process.pid, number)

    def wait_until(self, what: str, is_done: Callable[[], bool], pause: float) -> None:
        """Check a condition every `pause` seconds, until it is true."""
        deadline = time.monotonic() + EXAMPLE_SECONDS_MAX
        while not is_done():
            if time.monotonic() > deadline:
                raise self.error(f"still waiting for {what} after {EXAMPLE_SECONDS_MAX} s")
            time.sleep(pause)

    def finish(self) -> int:
        """Let the program run to its end, and return its exit status."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.send(signal.SIGCONT)
        self.wait_until("the program's end", self.has_ended, POLL_SECONDS)
        return self.process.returncode

    def freeze_in_step(self, number: int) -> None:
        """Let the program run until this step, and stop it there, including its renewals."""
        assert self.process.stdin is not None
        self.process.stdin.write(b"\n" * (number - 1))
        self.wait_until(
            f"step {number}",
            lambda: self.has_ended() or self.step_count() == number,
            POLL_SECONDS,
        )
        if self.has_ended():
            raise self.error(f"it did not wait in step {number}")
        self.send(signal.SIGSTOP)

    def holds_no_lock(self) -> bool:
        """Return whether the server's list of locks is empty."""
        admin = self.directory / SINGLE_ADMIN_SOCKET
        locks = [str(SERVER), "locks", "--json", "--admin-socket", str(admin)]
        return not subprocess.check_output(locks, env=ENVIRONMENT)


def with_pauses(example: Example) -> str:
    """Return the program's text with a pause after each step."""
    suffix = Path(example.file).suffix
    if suffix not in PAUSES:
        raise CheckError(f"add a statement for {suffix} files to PAUSES in {SCRIPT}")

    text = STEP.sub(lambda step: f"{step[0]}{step[1]}{PAUSES[suffix]}\n", example.text)
    return f'import {{ readSync }} from "node:fs";\n{text}' if suffix == ".mjs" else text


def count_steps(example: Example) -> int:
    """Run a program that keeps its lock. It must succeed, so the pauses alone don't fail it."""
    with ExitStack() as stack:
        run = Run(stack, example)
        if status := run.finish():
            raise run.error(f"exit status {status}, although it kept its lock")

        if not re.search(rf"fencing token [1-9]\d*.*{PROMPT}", run.output(), re.S):
            raise run.error(
                'no step printed "fencing token" and a token; '
                f"if the program does no work under a lock, add it to EXEMPT in {SCRIPT}"
            )
        return run.step_count()


def check_loss(run: Run) -> None:
    """Wake a frozen program once its lock has expired. It must fail, and name that cause."""
    run.wait_until("the lock to expire", run.holds_no_lock, EXPIRY_POLL_SECONDS)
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


def main() -> int:
    """Check the programs, and return the exit status."""
    os.chdir(ROOT)
    # Frozen programs would never end without the clean-up.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    chosen = [one for one in all_examples() if sys.argv[1:] in ([], [language(one.page)])]
    if not chosen:
        sys.exit(__doc__)

    status = 0
    frozen: list[tuple[str, Run]] = []
    with ExitStack() as stack:
        # One program is compiled at a time, but all their leases run out side by side.
        for example in chosen:
            page = example.page.read_text()
            line = page.count("\n", 0, page.find(example.text))
            name = f"{example.page}:{line}: {example.file} with a lost lock"
            if reason := EXEMPT.get((str(example.page), example.file)):
                print(f"{name}: does not apply, because {reason}", flush=True)
                continue
            try:
                step_count = count_steps(example)
                run = Run(stack, example)
                run.freeze_in_step(step_count)
                frozen.append((name, run))
            except CheckError as error:
                print(f"{name}: FAIL: {error}", flush=True)
                status = 1

        for name, run in frozen:
            try:
                check_loss(run)
                print(f"{name}: ok", flush=True)
            except CheckError as error:
                print(f"{name}: FAIL: {error}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
