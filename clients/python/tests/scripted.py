"""A scripted server on TCP, and certificates for it."""

import contextlib
import selectors
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from support import PATIENCE, Request, decode_request, hello, reply_frame
from ticketing import AsyncBroker, Broker
from ticketing._limits import Timing

#: A short back-off for tests.
QUICK = Timing(backoff_min=0.005, backoff_max=0.02)


class QuickBroker(Broker):
    _timing = QUICK


class QuickAsyncBroker(AsyncBroker):
    _timing = QUICK


class Peer:
    """The server's side of a connection, with blocking reads."""

    def __init__(self, connection: socket.socket, nonce: bytes) -> None:
        self.socket = connection
        self.nonce = nonce
        self._input = b""

    def next(self) -> Request:
        """Read one request. A position hint before it is answered as by a server."""
        request = self._read()
        if not request.is_hint:
            return request
        self.reply("E", request.request_id, 1)
        return self._read()

    def _read(self) -> Request:
        while (decoded := decode_request(self._input)) is None:
            data = self.socket.recv(65536)
            assert data, "the client closed the connection"
            self._input += data
        self._input = self._input[decoded[1] :]
        return decoded[0]

    def has_next(self) -> bool:
        """Whether a request has been read already, together with an earlier one."""
        return decode_request(self._input) is not None

    def reply(self, op: str, request_id: int = 0, value: int = 0) -> None:
        """Send a reply."""
        self.socket.sendall(reply_frame(op, request_id, value))

    def expect_closed(self) -> None:
        """Check that the client closes the connection without sending more."""
        with contextlib.suppress(ConnectionResetError):
            assert self.socket.recv(65536) == b""


class Server:
    """Accepts connections and performs the handshake."""

    def __init__(self, context: ssl.SSLContext | None = None) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(PATIENCE)
        self.context = context
        self.peers: list[Peer] = []
        self.raw: list[socket.socket] = []

    @property
    def address(self) -> str:
        """The server's address."""
        return f"127.0.0.1:{self.listener.getsockname()[1]}"

    def accept_raw(self) -> socket.socket:
        """Accept a TCP connection."""
        connection, _ = self.listener.accept()
        connection.settimeout(PATIENCE)
        self.raw.append(connection)
        return connection

    def accept(self) -> Peer:
        """Accept a connection and perform the handshake."""
        connection = self.accept_raw()
        if self.context is not None:
            connection = self.context.wrap_socket(connection, server_side=True)
            self.raw.append(connection)
        nonce = bytes((len(self.raw),)) * 16
        connection.sendall(hello(nonce=nonce))
        proof = b""
        while len(proof) < 32:
            data = connection.recv(32 - len(proof))
            assert data
            proof += data
        connection.sendall(b"\x01")
        self.peers.append(Peer(connection, nonce))
        return self.peers[-1]

    def next(self) -> tuple[Peer, Request]:
        """Read the next request from any connection."""
        for peer in self.peers:
            if peer.has_next():
                return peer, peer.next()
        with selectors.DefaultSelector() as selector:
            for peer in self.peers:
                selector.register(peer.socket, selectors.EVENT_READ, peer)
            ((key, _), *_) = selector.select(PATIENCE)
        peer = key.data
        assert isinstance(peer, Peer)
        return peer, peer.next()

    def answer(self, op: str, value: int = 0) -> Request:
        """Answer the next request."""
        peer, request = self.next()
        peer.reply(op, request.request_id, value)
        return request

    def close(self) -> None:
        """Close all sockets. The shutdown wakes a thread that accepts connections."""
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        for connection in (*self.raw, self.listener):
            connection.close()


@contextlib.contextmanager
def serve(context: ssl.SSLContext | None = None) -> Iterator[Server]:
    """Run a server for a test. Meanwhile, new brokers send no name unless they are given one."""
    server = Server(context)
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("TICKETING_CLIENT_NAME", "off")
            yield server
    finally:
        server.close()


class Authority:
    """A certificate authority, with a server certificate for localhost and 127.0.0.1."""

    def __init__(self, directory: Path) -> None:
        if shutil.which("openssl") is None:
            pytest.fail("the TLS tests need openssl; install it")
        directory.mkdir()
        self.ca = directory / "ca.pem"
        self._directory = directory
        self._openssl("req", "-x509", "-nodes", *self._key("ca"), "-out", "ca.pem",
                      "-subj", "/CN=test CA", "-days", "2",
                      "-addext", "keyUsage=critical,keyCertSign")  # fmt: skip
        self._openssl(
            "req", "-nodes", *self._key("leaf"), "-out", "leaf.csr", "-subj", "/CN=server"
        )
        (directory / "leaf.ext").write_text(
            "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth\n"
            "authorityKeyIdentifier=keyid\nsubjectKeyIdentifier=hash\nbasicConstraints=CA:FALSE\n"
        )
        self._openssl("x509", "-req", "-in", "leaf.csr", "-CA", "ca.pem", "-CAkey", "ca.key",
                      "-CAcreateserial", "-out", "leaf.pem", "-days", "2",
                      "-extfile", "leaf.ext")  # fmt: skip

    def expired_ca(self) -> Path:
        """Return a CA file with the same name and key, whose time is over."""
        self._openssl(
            "x509", "-in", "ca.pem", "-signkey", "ca.key", "-days", "0", "-out", "expired.pem"
        )
        time.sleep(1)  # It is valid until the end of this second.
        return self._directory / "expired.pem"

    def _key(self, name: str) -> list[str]:
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-keyout", f"{name}.key"]

    def _openssl(self, *arguments: str) -> None:
        subprocess.run(
            ["openssl", *arguments], cwd=self._directory, check=True, capture_output=True
        )

    def server_context(self, version: ssl.TLSVersion) -> ssl.SSLContext:
        """Return the server's context for one version of TLS."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self._directory / "leaf.pem", self._directory / "leaf.key")
        context.minimum_version = context.maximum_version = version
        return context
