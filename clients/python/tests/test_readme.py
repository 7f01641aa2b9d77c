"""The examples of the READMEs in a user's surroundings. Other checks run them against a server."""

from __future__ import annotations

import logging
import re
import subprocess
import sys
from pathlib import Path

import pytest

import ticketing
from support import SOURCES, World

EXAMPLE = re.compile(r"^<!-- run[^:]*: (\S+): [^\n]*\n+```python\n(.*?)^```$", re.M | re.S)
PAGES = "".join((SOURCES.parent / page).read_text() for page in ("README.md", "adapters/README.md"))
EXAMPLES: dict[str, str] = dict(EXAMPLE.findall(PAGES))


def test_the_examples_pass_mypy(tmp_path: Path) -> None:
    assert len(EXAMPLES) == PAGES.count("```python")
    for name, code in EXAMPLES.items():
        (tmp_path / name).write_text(code)
    # With our strict settings, and the cache of our own type check.
    subprocess.run(
        [sys.executable, "-m", "mypy", *tmp_path.iterdir()], cwd=SOURCES.parent, check=True
    )


def test_the_migration_warns_although_alembic_has_disabled_the_logger(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def wait_in_vain() -> None:
        world = World()
        world.acquire("k", wait_max=3600)
        world.pass_time(11)
        raise ticketing.NotConnectedError

    monkeypatch.setattr(logging.getLogger("ticketing"), "disabled", True)  # As fileConfig() does.
    monkeypatch.setattr(ticketing.Broker, "from_env", wait_in_vain)
    with pytest.raises(ticketing.NotConnectedError):
        exec(EXAMPLES["wait.py"], {})
    assert "still waiting" in caplog.text
