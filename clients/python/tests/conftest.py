"""Set-up for all tests."""

from collections.abc import Iterator

import pytest

from ticketing._core.lease_end import LeaseEnd

# The package is not installed for its own tests, so pytest cannot find its entry point.
pytest_plugins = ["ticketing.pytest_plugin", "pytester"]


@pytest.fixture(autouse=True)
def _stop_lease_watchers() -> Iterator[None]:
    """Stop watching the locks that a test leaves held, or a later test would log their loss."""
    watchers: list[LeaseEnd] = []
    outlive_engine = LeaseEnd.outlive_engine

    def record(watcher: LeaseEnd) -> None:
        outlive_engine(watcher)
        watchers.append(watcher)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(LeaseEnd, "outlive_engine", record)
        yield

    for watcher in watchers:
        watcher.cancel()
