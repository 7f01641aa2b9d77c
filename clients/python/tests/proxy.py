"""A faulty network between a client and a real server. tests/promises uses it too."""

import contextlib
import socket
import threading
import time
from urllib.parse import urlsplit

from ticketing.testing import DevServer

READ_SIZE_BYTES_MAX = 4096
POLL_SECONDS = 0.05


class Direction:
    """The faults of either the requests or the answers."""

    def __init__(self) -> None:
        self.delay_seconds = 0.0
        #: All data that has arrived, whether or not it was passed on.
        self.received = bytearray()
        self._silent_until = 0.0

    def silence(self, seconds: float) -> None:
        """Hold all data back for this long. It replaces an earlier silence."""
        self._silent_until = time.monotonic() + seconds

    def hold_back(self, closed: threading.Event) -> None:
        closed.wait(self.delay_seconds)
        while time.monotonic() < self._silent_until and not closed.is_set():
            closed.wait(POLL_SECONDS)


class Proxy:
    """Passes data on. It can delay it, cut connections, or keep back the answers of one kind."""

    def __init__(self, server: DevServer) -> None:
        url = urlsplit(server.url)
        self._server = (url.hostname or "", url.port or 0)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._acceptor = threading.Thread(target=self._serve, daemon=True)
        self._closed = threading.Event()
        self._cut_until = 0.0

        self.address = "{}:{}".format(*self._listener.getsockname())
        self.requests = Direction()
        self.answers = Direction()
        self.kept_opcode: bytes | None = None
        #: Whether the connection is then closed, or stays silent as with a frozen disk.
        self.closes = True
        self.kept_count = 0

    def __enter__(self) -> Proxy:
        self._acceptor.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._closed.set()
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self._listener.close()

    def cut(self, seconds: float) -> None:
        """For this long, close every connection that carries data. It replaces an earlier cut."""
        self._cut_until = time.monotonic() + seconds

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                threading.Thread(target=self._relay, args=[client], daemon=True).start()

    def _relay(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection(self._server) as server:
            answering = threading.Thread(
                target=self._pass_on, args=[server, client, self.answers], daemon=True
            )
            answering.start()
            self._pass_on(client, server, self.requests)
            answering.join()

    def _pass_on(self, source: socket.socket, sink: socket.socket, direction: Direction) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(READ_SIZE_BYTES_MAX):
                direction.received.extend(data)
                direction.hold_back(self._closed)
                if time.monotonic() < self._cut_until:
                    break

                if direction is self.requests or data[:1] != self.kept_opcode:
                    sink.sendall(data)
                else:
                    self.kept_count += 1
                    if self.closes:
                        break

        # This also ends the opposite direction, which reads from the sink.
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
