"""Runs a README's program step by step, so that a check can freeze it while it holds its lock."""

import json
import os
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from run_examples import (
    ENVIRONMENT,
    EXAMPLE_SECONDS_MAX,
    POLL_SECONDS,
    SERVER,
    SINGLE_ADMIN_SOCKET,
    Example,
    start_single,
)

ROOT = Path(__file__).resolve().parents[2]
#: Each look at the server's locks starts a process.
EXPIRY_POLL_SECONDS = 1.0

#: What a program prints at the end of each step.
PROMPT = "<step>"
#: By file suffix, a statement that prints the prompt and waits for a line or the end of its input.
PAUSES = {
    ".c": f'puts("{PROMPT}"); fflush(stdout); getchar();',
    ".cpp": f'std::puts("{PROMPT}"); std::fflush(stdout); std::getchar();',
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


class CheckError(Exception):
    """Why a program has failed the check."""


class Run:
    """A program that pauses at the end of each step, with a server of its own."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.service = start_single(stack, self.directory)
        self.project = self.directory / "project"
        self.project.mkdir()

    def start(self, example: Example, step: re.Pattern[str]) -> None:
        """Start the program, with a pause after each line that matches `step`."""
        (self.project / example.file).parent.mkdir(parents=True, exist_ok=True)
        (self.project / example.file).write_text(with_pauses(example, step))

        parts = example.page.parts
        client = ROOT.joinpath(*parts[:2]) if parts[0] == "clients" else ROOT
        paths = {"CLIENT": str(client), "REPOSITORY": str(ROOT)}
        with (self.directory / "output").open("w") as output:
            process = subprocess.Popen(
                ["sh", "-c", example.command],
                bufsize=0,
                cwd=self.project,
                env=ENVIRONMENT | self.service.variables | paths,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self.process = self.stack.enter_context(process)
        self.stack.callback(self.send, signal.SIGKILL)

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

    def resume(self) -> None:
        """Let the program continue without further pauses."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.send(signal.SIGCONT)

    def finish(self) -> int:
        """Let the program run to its end, and return its exit status."""
        self.resume()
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

    def tokens(self) -> list[int]:
        """Return the fencing tokens of the locks that are held."""
        admin = self.directory / SINGLE_ADMIN_SOCKET
        locks = [str(SERVER), "locks", "--json", "--admin-socket", str(admin)]
        lines = subprocess.check_output(locks, env=ENVIRONMENT).splitlines()
        return [int(json.loads(line)["holder"]["token"]) for line in lines]

    def await_expiry(self) -> None:
        """Wait until the lock of a frozen program has expired."""
        self.wait_until("the lock to expire", lambda: not self.tokens(), EXPIRY_POLL_SECONDS)


def with_pauses(example: Example, step: re.Pattern[str]) -> str:
    """Return the program's text with a pause after each step."""
    suffix = Path(example.file).suffix
    if suffix not in PAUSES:
        raise CheckError(f"add a statement for {suffix} files to PAUSES in {__file__}")

    text = step.sub(lambda line: f"{line[0]}{line[1]}{PAUSES[suffix]}\n", example.text)
    return f'import {{ readSync }} from "node:fs";\n{text}' if suffix == ".mjs" else text
