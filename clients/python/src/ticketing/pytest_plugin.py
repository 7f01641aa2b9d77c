"""Fixtures for pytest, which finds them when the package is installed."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from ._blocking import Broker
from ._environment import URL, VARIABLES
from .testing import DevServer

__all__ = ["ticketing_broker", "ticketing_server"]


def pytest_configure(config: pytest.Config) -> None:
    """Register the mark."""
    config.addinivalue_line(
        "markers",
        "ticketing(nodes=1, tls=False, long_holds=False, program=None): "
        "the options of the fixture ticketing_server",
    )


@pytest.fixture
def ticketing_server(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[DevServer]:
    """A server of this test's own. Until the test ends, from_env() connects to it."""
    mark = request.node.get_closest_marker("ticketing")
    with DevServer(*mark.args, **mark.kwargs) if mark else DevServer() as server:
        for name in VARIABLES:
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv(URL, server.url)
        yield server


@pytest.fixture
def ticketing_broker(ticketing_server: DevServer) -> Broker:
    """A blocking broker for the fixture ticketing_server."""
    return ticketing_server.broker()
