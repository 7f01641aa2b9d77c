"""The I/O of a broker: a thread for Broker, and the program's event loop for AsyncBroker.

A backend opens sockets, moves bytes and keeps time for an engine, which makes all decisions.
"""

from collections.abc import Callable
from typing import Protocol

from .._core.engine import Engine
from .fork import Owner


class Backend(Protocol):
    """The part of a backend that tickets use."""

    engine: Engine
    owner: Owner

    def post(self, work: Callable[[], object]) -> None:
        """Run a function in the engine's thread. Can be called in any thread."""
