"""Connects to the first address of a host that answers."""

import socket
from collections import deque
from collections.abc import Callable
from math import inf
from typing import Any, Protocol

from .._core.connection import Connection
from .._core.reasons import connect_failure, connect_timeout
from .._core.timers import Timers
from .sockets import open_socket


class Connector(Protocol):
    """Connects sockets without blocking."""

    def begin(
        self, tcp: socket.socket, address: Any, done: Callable[[Exception | None, float], None]
    ) -> None:
        """Start connecting, or raise OSError. Later, call done(error or None, current time)."""

    def abort(self, tcp: socket.socket) -> None:
        """Close a socket that is still connecting, without calling its `done` callback."""


class Dialer:
    """Tries a host's IP addresses in order. Attempts overlap if an address is slow to answer."""

    def __init__(
        self,
        timers: Timers,
        connection: Connection,
        connector: Connector,
        connected: Callable[[socket.socket], None],
    ) -> None:
        """Create a dialer that passes the first socket that connects to `connected`.

        If every address fails, the dialer reports the last error to connection.lost().
        """
        self._timers = timers
        self._connection = connection
        self._epoch = connection.epoch
        self._connector = connector
        self._connected = connected

        self._untried = deque(connection.found)
        #: The sockets that are connecting, each with its deadline.
        self._attempts: dict[socket.socket, float] = {}
        self._next_at = inf
        self._failure = f"{connection.address.host} has no address"

    def advance(self, now: float) -> None:
        """Start to connect to the next address."""
        while self._untried:
            try:
                self._attempts[self._open(self._untried.popleft())] = (
                    now + self._timers.timing.connect
                )
                break
            except OSError as error:
                self._failure = connect_failure(error, self._connection.settings)

        self._next_at = now + self._timers.timing.connect_stagger if self._untried else inf
        self._wait(now)

    def expired(self, now: float) -> None:
        """Abort the attempts that have timed out, and start the next one if it is due."""
        for tcp, deadline in list(self._attempts.items()):
            if now >= deadline:
                del self._attempts[tcp]
                self._connector.abort(tcp)
                self._failure = connect_timeout(self._timers.timing)

        if now >= self._next_at or not self._attempts:
            self.advance(now)
        else:
            self._wait(now)

    def close(self) -> None:
        """End all attempts."""
        self._timers.cancel(self)
        while self._attempts:
            self._connector.abort(self._attempts.popitem()[0])

    def _open(self, found: tuple[Any, ...]) -> socket.socket:
        family, kind, protocol, _, address = found
        tcp = open_socket(family, kind, protocol)
        try:
            self._connector.begin(tcp, address, lambda error, now: self._done(tcp, error, now))
        except OSError:
            tcp.close()
            raise
        return tcp

    def _done(self, tcp: socket.socket, error: Exception | None, now: float) -> None:
        del self._attempts[tcp]
        if error is None:
            self.close()
            self._connected(tcp)
        else:
            tcp.close()
            self._failure = connect_failure(error, self._connection.settings)
            self.advance(now)

    def _wait(self, now: float) -> None:
        if self._attempts:
            self._timers.set(self, min(self._next_at, *self._attempts.values()))
        else:
            self.close()
            self._connection.lost(self._epoch, self._failure, now)
