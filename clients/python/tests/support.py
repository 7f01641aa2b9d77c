"""The server's side of the protocol, the test vectors, and an engine on virtual time."""

import json
import struct
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ticketing import TicketingError
from ticketing._config.keys import check_keys
from ticketing._config.settings import Settings, Terms, check_terms
from ticketing._core.acquire import AcquireCall
from ticketing._core.connection import Connection
from ticketing._core.engine import Engine
from ticketing._core.lease import Grant
from ticketing._core.outbox import Action
from ticketing._core.timers import Clocks
from ticketing._limits import Timing
from ticketing._log import Log

SOURCES = Path(__file__).resolve().parents[1] / "src"
VECTORS = Path(__file__).resolve().parents[3] / "vectors"
#: Timeout of tests in seconds. It is much longer than the expected times.
PATIENCE = 20.0


def load(topic: str) -> list[dict[str, Any]]:
    """Return the cases of a topic."""
    file = json.loads((VECTORS / f"{topic}.json").read_text())
    assert file["format"] == 1
    assert file["case_count"] == len(file["cases"]) > 0
    cases: list[dict[str, Any]] = file["cases"]
    return cases


@dataclass
class Request:
    """A received request."""

    op: str
    request_id: int
    keys: tuple[bytes, ...]
    wait: int = 0
    lease: int = 0
    token: int = 0

    @property
    def is_hint(self) -> bool:
        """Whether this says when the next acquire was first sent."""
        return self.op == "R" and self.keys[0].startswith(b" ")

    @property
    def is_client_name(self) -> bool:
        """Whether this names the client."""
        return self.op == "R" and self.keys[0].startswith(b"\n")

    def withdraws(self, acquire: Request, nonce: bytes) -> bool:
        """Whether this withdraws an acquire of the connection with this nonce."""
        expected = ("R", acquire.request_id, (withdrawal_key(nonce),))
        return (self.op, self.token, self.keys) == expected


class BadFrameError(Exception):
    """The connection must end. Protocol, "What ends a connection"."""


BODY_SIZES = {"A": (10, 138), "R": (16, 144), "S": (11, 2075), "G": (17, 2081)}


def decode_request(data: bytes) -> tuple[Request, int] | None:
    """Decode the first request. Returns it with its size, or None if it is incomplete."""
    if data and chr(data[0]) not in BODY_SIZES:
        raise BadFrameError("opcode")
    if len(data) < 3:
        return None
    op, (size,) = chr(data[0]), struct.unpack_from(">H", data, 1)
    fixed, longest = BODY_SIZES[op]
    if not fixed <= size <= longest:
        raise BadFrameError("length")
    body = data[3 : 3 + size]
    if len(body) < size:
        return None
    request = Request(op, int.from_bytes(body[:8], "big"), ())
    if request.request_id == 0:
        raise BadFrameError("request id 0")
    if op in "AS":
        request.wait, request.lease = body[8], body[9]
    else:
        request.token = int.from_bytes(body[8:16], "big")
    if op in "AR":
        request.keys = (body[fixed:],)
    else:
        request.keys = _records(body[fixed - 1], body[fixed:])
    return request, 3 + size


def _records(count: int, data: bytes) -> tuple[bytes, ...]:
    keys = []
    for _ in range(count):
        if not data or len(data) < 1 + data[0]:
            raise BadFrameError("records")
        keys.append(data[1 : 1 + data[0]])
        data = data[1 + data[0] :]
    if data:
        raise BadFrameError("records")
    return tuple(keys)


def reply_frame(op: str, request_id: int = 0, value: int = 0) -> bytes:
    """Encode a reply. value is its token, slot or code."""
    body = b"" if op == "L" else struct.pack(">Q", request_id)
    if op in "AS":
        body += struct.pack(">Q", value)
    elif op in "MLE":
        body += bytes((value,))
    return struct.pack(">BH", ord(op), len(body)) + body


def hello(mode: int = 0, slot: int = 255, nonce: bytes = bytes(16)) -> bytes:
    """Return a server hello."""
    return b"TCKCLI3\0" + struct.pack(">HBB", 3, mode, slot) + nonce


def withdrawal_key(nonce: bytes) -> bytes:
    """Return the key that withdraws acquires of the connection with this nonce."""
    return b"\0" + nonce.hex().encode()


FINGERPRINT = bytes(range(32))


def settings(addresses: Any = "127.0.0.1:5225", **changes: Any) -> Settings:
    """Return checked settings."""
    defaults: dict[str, Any] = {
        "fingerprint": None,
        "token": None,
        "ssl": False,
        "server_hostname": None,
        "pending_limit": 1024,
        "listener": None,
        "client_name": lambda: b"",
    }
    return Settings.check(addresses, **{**defaults, **changes})


class Outcome:
    """A promise that keeps its outcome."""

    outcome: object = None

    def done(self) -> bool:
        """Whether no caller waits."""
        return False

    def set_result(self, outcome: object) -> None:
        """Keep the outcome."""
        self.outcome = outcome


class Acquire(Outcome, AcquireCall):
    """An acquire that keeps its outcome."""

    outcome: Grant | TicketingError | None

    def __init__(self, engine: Engine, keys: tuple[bytes, ...], terms: Terms, now: float) -> None:
        parts = (engine, engine._router, engine.timers, engine._withdrawals)
        super().__init__(*parts, keys, terms, self, now)


@dataclass
class World:
    """An engine with virtual time and scripted connections."""

    settings: Settings = field(default_factory=settings)
    timing: Timing = field(default_factory=Timing)
    now: float = 1000.0
    resolves: bool = True

    def __post_init__(self) -> None:
        #: How far the wall clock is ahead of the monotonic one.
        self.lead = 1e9
        clocks = Clocks(lambda: self.now, lambda: self.now + self.lead)
        self.engine = Engine(self.settings, self.timing, Log(), lambda: 1, clocks)
        self.connections = list(self.engine._router.connections)
        #: The look-ups, which end at once unless `resolves` is false.
        self.look_ups: list[Connection] = []
        #: The queue position hints that sent() has taken.
        self.hints: list[tuple[Connection, Request]] = []
        self.connects: list[tuple[float, Connection]] = []
        self.disconnects: list[Connection] = []
        #: The nonce of each connection's last connection.
        self.nonces: dict[Connection, bytes] = {}
        #: The probes that sent() has taken.
        self.probes: list[tuple[float, Connection, Request]] = []
        self.engine.start(self.now)
        self.pump()

    @property
    def closed(self) -> bool:
        """Whether the broker has closed."""
        return self.engine.closed

    @classmethod
    def cluster(cls, voters: int = 3) -> World:
        """Return an engine for a cluster, with all connections usable."""
        addresses = [f"127.0.0.1:{port}" for port in range(1, voters + 1)]
        return cls(settings(addresses, fingerprint=FINGERPRINT)).up()

    def pump(self) -> None:
        """Record the engine's actions."""
        while actions := self.engine.outbox.take_actions():
            self._record(actions)

    def _record(self, actions: list[tuple[Action, Connection]]) -> None:
        for action, connection in actions:
            if action is Action.LOOK_UP:
                self.look_ups.append(connection)
                if self.resolves:
                    connection.looked_up([()], self.now)
            elif action is Action.CONNECT:
                self.connects.append((self.now, connection))
            else:
                self.disconnects.append(connection)

    def up(self, *connections: Connection, slot: int | None = None) -> World:
        """Perform the handshake on these connections, by default on all."""
        for connection in connections or self.connections:
            connection.connected(connection.epoch, self.now)
            position = self.connections.index(connection) if slot is None else slot
            nonce = self.nonces[connection] = (
                bytes((self.connections.index(connection), connection.epoch)) * 8
            )
            self.feed(
                connection,
                hello(1, position, nonce) if self.settings.voters else hello(nonce=nonce),
            )
            assert len(connection.output(connection.epoch, self.now)) == 32
            self.feed(connection, b"\x01")
        return self

    def feed(self, connection: Connection, data: bytes) -> None:
        """Send bytes to the client."""
        connection.received(connection.epoch, data, self.now)
        self.pump()

    def reply(self, connection: Connection, op: str, request_id: int = 0, value: int = 0) -> None:
        """Send a reply to the client."""
        self.feed(connection, reply_frame(op, request_id, value))

    def cut(self, connection: Connection) -> None:
        """Close a connection."""
        connection.lost(connection.epoch, "cut", self.now)
        self.pump()

    def keep_alive(self, connection: Connection) -> None:
        """Let a connection receive bytes that answer no call."""
        assert connection.session is not None
        connection.session.position_hint(1, 1)
        self.reply(connection, "E", connection.session.last_id, 1)

    def refuse_withdrawal(self, connection: Connection) -> None:
        """Let the connection whose turn it is refuse a withdrawal."""
        call = self.acquire("cancelled")
        _, acquire = self.one()
        call.cancel(self.now)
        _, withdrawal = self.withdrawal(connection, acquire)
        self.reply(connection, "T", acquire.request_id)
        self.reply(connection, "N", withdrawal.request_id)

    def pass_time(self, seconds: float) -> None:
        """Advance the time from deadline to deadline."""
        end = self.now + seconds
        while (at := self.engine.timers.earliest) <= end:
            self.now = max(self.now, at)
            self.engine.tick(self.now)
            self.pump()
        self.now = end

    def sent(self) -> list[tuple[Connection, Request]]:
        """Take the output of all connections, and return its requests without probes and hints."""
        requests = []
        for connection in self.connections:
            while data := connection.output(connection.epoch, self.now):
                while data:
                    decoded = decode_request(data)
                    assert decoded is not None
                    request, size = decoded
                    if request.withdraws(request, self.nonces[connection]):
                        self.probes.append((self.now, connection, request))
                    elif request.is_hint:
                        self.hints.append((connection, request))
                    else:
                        requests.append((connection, request))
                    data = data[size:]
        self.pump()
        return requests

    def one(self) -> tuple[Connection, Request]:
        """Return the only request that was sent."""
        ((connection, request),) = self.sent()
        return connection, request

    def withdrawal(self, connection: Connection, acquire: Request) -> tuple[Connection, Request]:
        """Return the only request that was sent. It must withdraw an acquire of this connection."""
        over, request = self.one()
        assert request.withdraws(acquire, self.nonces[connection])
        return over, request

    def acquire(
        self,
        *keys: str,
        wait: float = 10,
        lease: float = 30,
        budget: float = 0,
        hold_max: int | None = None,
        wait_max: float | None = None,
    ) -> Acquire:
        """Start an acquire."""
        terms = check_terms(wait, lease, budget, hold_max, wait_max)
        call = Acquire(self.engine, check_keys(keys), terms, self.now)
        self.engine.acquire(call, self.now)
        self.pump()
        return call

    def release(self, token: int = 41, key: bytes = b"k") -> Outcome:
        """Start a release."""
        call = Outcome()
        self.engine.release((key,), token, self.now, self.now, call)
        self.pump()
        return call

    def ready(self, timeout: float) -> Outcome:
        """Start to wait for a usable connection."""
        call = Outcome()
        self.engine.ready(timeout, call, self.now)
        return call
