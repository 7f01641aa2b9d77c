"""A TCP or TLS transport of the blocking client, without blocking its thread."""

from __future__ import annotations

import selectors
import socket
import ssl

from .._clocks import monotonic
from .._config.settings import Settings
from .._core.connection import Connection, connect_failure, loss
from .sockets import watch

#: Each recv() allocates this much. From 128 KiB, the C library maps and unmaps memory for it.
_RECEIVE_SIZE_BYTES = 1 << 16

#: The socket cannot continue now. A TLS socket may also have to read before it can write.
_BLOCKED = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Transport:
    """Moves the bytes of a connection over a connected socket.

    The selector reports the socket to ready().
    """

    def __init__(
        self,
        connection: Connection,
        settings: Settings,
        selector: selectors.BaseSelector,
        tcp: socket.socket,
    ) -> None:
        self.connection = connection
        self._epoch = connection.epoch
        self._settings = settings
        self._selector = selector
        self._socket: socket.socket | None = None
        #: What to do when the socket is ready.
        self._step = self._connected
        #: Whether the connection can send and receive.
        self._open = False
        self._unsent = b""
        self._register(tcp, selectors.EVENT_WRITE)

    def ready(self) -> None:
        """Continue, because the socket is ready."""
        if self._socket is None:
            return  # It has ended in the same round.
        try:
            self._step()
        except _BLOCKED as blocked:
            self._watch(bool(self._unsent) or isinstance(blocked, ssl.SSLWantWriteError))
        except (OSError, ValueError) as error:  # ValueError: invalid host name for TLS.
            self._end(loss(error) if self._open else connect_failure(error))

    def write(self) -> None:
        """Write the connection's output while the socket accepts it."""
        if self._socket is None or not self._open:
            return
        try:
            while data := self._unsent or self.connection.output(self._epoch, monotonic()):
                self._unsent = data  # Sending can fail.
                self._unsent = data[self._socket.send(data) :]
            self._watch(False)
        except _BLOCKED:
            self._watch(True)
        except OSError as error:
            self._end(loss(error))

    def close(self) -> None:
        """Close the socket, if it is open."""
        if self._socket is not None:
            self._selector.unregister(self._socket)
            self._socket.close()
            self._socket = None

    # The steps.

    def _connected(self) -> None:
        tcp = self._socket
        assert tcp is not None
        self.connection.connected(self._epoch, monotonic())
        if self._settings.ssl is None:
            self._begin_exchange()
            self._watch(False)
        else:
            self._wrap(tcp, self._settings.ssl)
            self._step = self._shake_hands
            self._shake_hands()

    def _wrap(self, tcp: socket.socket, context: ssl.SSLContext) -> None:
        """Replace the TCP socket by a TLS socket with the same descriptor."""
        self._selector.unregister(tcp)
        self._socket = None
        name = self._settings.server_name(self.connection.address)
        try:
            tls = context.wrap_socket(tcp, server_hostname=name, do_handshake_on_connect=False)
        except BaseException:
            tcp.close()
            raise
        watch(tls)
        self._register(tls, selectors.EVENT_READ)

    def _shake_hands(self) -> None:
        assert isinstance(self._socket, ssl.SSLSocket)
        self._socket.do_handshake()
        self._begin_exchange()
        self._exchange()

    def _begin_exchange(self) -> None:
        self._open = True
        self._step = self._exchange

    def _exchange(self) -> None:
        """Pass received bytes to the connection, and continue a write that was blocked."""
        stream = self._socket
        assert stream is not None
        if self._unsent:
            self.write()
        data = stream.recv(_RECEIVE_SIZE_BYTES)
        # The selector does not see bytes that TLS has already decrypted.
        while data and isinstance(stream, ssl.SSLSocket) and stream.pending():
            data += stream.recv(_RECEIVE_SIZE_BYTES)
        if data:
            self.connection.received(self._epoch, data, monotonic())
        else:
            self._end(loss(None))

    # Helpers.

    def _register(self, stream: socket.socket, events: int) -> None:
        self._selector.register(stream, events, self.ready)
        self._socket = stream
        self._events = events

    def _watch(self, for_writing: bool) -> None:
        """Wait until the socket can be read, or written too."""
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if for_writing else 0)
        if self._socket is not None and events != self._events:
            self._selector.modify(self._socket, events, self.ready)
            self._events = events

    def _end(self, reason: str) -> None:
        self.close()
        self.connection.lost(self._epoch, reason, monotonic())
