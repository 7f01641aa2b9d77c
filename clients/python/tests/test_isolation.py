"""A lock that one test leaves held must not be logged as lost during a later test."""

from pathlib import Path

import pytest

TWO_TESTS = """
import threading
from ticketing.locks import Lock

watchers = []

def test_leaves_a_lock(ticketing_broker):
    assert Lock(ticketing_broker, "k", 60).acquire()
    ticketing_broker.close()
    watchers.extend(t for t in threading.enumerate() if t.name == "ticketing-lease-end")

def test_outlasts_its_watcher(caplog):
    (watcher,) = watchers
    watcher.join(20)
    assert not watcher.is_alive()
    assert not caplog.records
"""


def test_lease_watchers_end_with_their_test(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    tests = Path(__file__).parent
    monkeypatch.setenv("PYTHONPATH", str(tests.parent / "src"))
    pytester.makeconftest((tests / "conftest.py").read_text())
    pytester.makepyfile(TWO_TESTS)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)
