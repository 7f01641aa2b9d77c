"""Fixtures for pytest, which finds them when the package is installed."""

from collections.abc import Iterator
from typing import Final
from weakref import WeakSet

import pytest

from ._api.blocking import Broker
from ._config.environment import URL, VARIABLES
from ._config.target import Target
from ._config.url import parse_url
from .testing import DevServer

__all__ = ["ticketing_broker", "ticketing_server"]

#: The brokers that from_env() created for a test's server, and that the program still refers to.
_KEPT: Final[WeakSet[Broker]] = WeakSet()


def pytest_configure(config: pytest.Config) -> None:
    """Register the `ticketing` marker, which configures the ticketing_server fixture."""
    config.addinivalue_line(
        "markers",
        "ticketing(nodes=1, tls=False, long_holds=False, program=None): "
        "the options of the fixture ticketing_server",
    )


@pytest.fixture
def ticketing_server(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[DevServer]:
    """Start a server for this test, and set TICKETING_URL so that from_env() connects to it.

    If Broker.from_env() created a broker for an earlier test's server and it is still open, it is
    reconnected to this server. Pass DevServer's options with @pytest.mark.ticketing(...).
    """
    mark = request.node.get_closest_marker("ticketing")
    with DevServer(*mark.args, **mark.kwargs) if mark else DevServer() as server:
        for name in VARIABLES:
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv(URL, server.url)

        own = parse_url(server.url)
        for kept in list(_KEPT):
            kept._move_to(own)

        def record(broker: Broker, target: Target) -> None:
            if target.addresses == own.addresses:
                _KEPT.add(broker)

        monkeypatch.setattr(Broker, "_made_from_env", record)
        yield server


@pytest.fixture
def ticketing_broker(ticketing_server: DevServer) -> Broker:
    """A Broker for this test's ticketing_server. It is closed when the test ends."""
    return ticketing_server.broker()
