"""Runs programs, and waits for conditions."""

import subprocess
import time
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
CHART = REPOSITORY / "packaging/helm/ticketing"
#: A file system in memory that only the tests see.
SCRATCH = Path("/run")
#: Only a test that fails waits so long.
PATIENCE_SECONDS = 180
POLL_PAUSE_SECONDS = 0.1


class CommandError(Exception):
    """A program has failed. The message is what it printed."""


def run(words, *arguments, timeout=PATIENCE_SECONDS, **options):
    """Return a program's output. Only `words` is split at spaces."""
    command = [*words.split(), *map(str, arguments)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=timeout, **options)
    if ended.returncode:
        raise CommandError(ended.stdout + ended.stderr)
    return ended.stdout


def eventually(condition, despite=()):
    """Return the first result that is true. The exceptions in `despite` mean "not yet"."""
    end = time.monotonic() + PATIENCE_SECONDS
    last_error = None
    while time.monotonic() < end:
        try:
            if result := condition():
                return result
        except despite as error:
            last_error = error
        time.sleep(POLL_PAUSE_SECONDS)
    raise TimeoutError(f"not true within {PATIENCE_SECONDS} s") from last_error
