"""Encodes requests and decodes replies. Comments name sections of the protocol page."""

import hashlib
import hmac
import struct
from collections.abc import Sequence
from typing import Final, NamedTuple

# Requests. A set is two or more keys under one token.
ACQUIRE: Final = ord("A")
RELEASE: Final = ord("R")
ACQUIRE_SET: Final = ord("S")
RELEASE_SET: Final = ord("G")

# Replies. A, S, R and G answer the request of the same letter.
NOT_HELD: Final = ord("N")
TIMED_OUT: Final = ord("T")
BUSY: Final = ord("B")
MOVED: Final = ord("M")
INDETERMINATE: Final = ord("I")
REFUSED: Final = ord("E")
LEADER: Final = ord("L")

#: The slot number that means "no known leader" in a reply, and "single server" in a hello.
NO_SLOT: Final = 255
NOT_ACTIVE: Final = 3
NO_LEADER: Final = 4

#: The first of two keys in a RELEASE_SET that renews a lease.
RENEWAL_KEY: Final = b" "

HELLO_SIZE_BYTES: Final = 28
ACCEPTED: Final = 1
REFUSED_TOKEN: Final = 0

_MAGIC: Final = b"TCKCLI3\0"
_VERSION: Final = 3
_PROOF_DOMAIN: Final = b"TCK/CLIENT/AUTH3"

VERSION_REMEDY: Final = "use a client and a server of the same protocol version"
#: What to tell a client that expected the other mode, by the mode in the hello.
_OTHER_MODE: Final = {
    0: "the server is a single server; use its address alone, without a fingerprint",
    1: (
        "the server is a node of a cluster; "
        "use the cluster's URL, with all its nodes and its fingerprint"
    ),
}

_ACQUIRE_HEAD: Final = struct.Struct(">BHQBB")
_RELEASE_HEAD: Final = struct.Struct(">BHQQ")
_HINT: Final = struct.Struct(">BHQQcQ")

# Protocol, "Reply frames": opcode, body length, request id and value.
_PLAIN: Final = struct.Struct(">BHQ")
_WITH_TOKEN: Final = struct.Struct(">BHQQ")
_WITH_BYTE: Final = struct.Struct(">BHQB")
_SLOT_ONLY: Final = struct.Struct(">BHB")
_HEAD_SIZE_BYTES: Final = 3
_WRONG_SIZE: Final = "reply body length does not match the opcode"
_REPLIES: Final = {
    ACQUIRE: _WITH_TOKEN,
    ACQUIRE_SET: _WITH_TOKEN,
    RELEASE: _PLAIN,
    RELEASE_SET: _PLAIN,
    NOT_HELD: _PLAIN,
    TIMED_OUT: _PLAIN,
    BUSY: _PLAIN,
    MOVED: _WITH_BYTE,
    INDETERMINATE: _PLAIN,
    REFUSED: _WITH_BYTE,
    LEADER: _SLOT_ONLY,
}

ACQUIRES: Final = frozenset((ACQUIRE, ACQUIRE_SET))
RELEASES: Final = frozenset((RELEASE, RELEASE_SET))
_ALL: Final = ACQUIRES | RELEASES
#: Replies that the server sends in the order in which it decided them, so they give a lower bound
#: for the start of later leases. They say nothing about the leader. BEHAVIOUR.md, "Lease".
PROOFS: Final = _ALL | {NOT_HELD, TIMED_OUT}
_NONE: Final = frozenset[int]()
#: The request opcodes that a reply may answer, by the reply's opcode. Successful replies aren't
#: listed, because they repeat their request's opcode. For REFUSED, see _REFUSABLE.
_ANSWERS: Final = {
    NOT_HELD: RELEASES,
    TIMED_OUT: ACQUIRES,
    BUSY: ACQUIRES,
    MOVED: _ALL,
    INDETERMINATE: _ALL,
}
#: The kinds of request that each code of REFUSED can answer.
_REFUSABLE: Final = {
    1: _ALL,
    2: ACQUIRES,
    3: _ALL,
    4: _ALL,
    5: frozenset((ACQUIRE_SET, RELEASE_SET)),
    6: RELEASES,
    7: RELEASES,
}


class ProtocolError(Exception):
    """The server broke the protocol. The session ends."""


class LeadershipLostError(Exception):
    """The server lost leadership during an acquire. The session ends."""


class TokenRefusedError(Exception):
    """The server refused the client token."""


def check_answer(op: int, value: int, kind: int) -> None:
    """Raise unless reply `op` is a usable answer to a request whose opcode is `kind`.

    Call this only if the two opcodes differ.
    """
    if kind not in (_REFUSABLE[value] if op == REFUSED else _ANSWERS.get(op, _NONE)):
        raise ProtocolError("reply of the wrong kind")
    if op == INDETERMINATE and kind in ACQUIRES:
        raise LeadershipLostError("the cluster's leader has changed; wait for the new one")


def acquire_frame(request_id: int, wait: int, lease: int, keys: Sequence[bytes]) -> bytes:
    """Encode an acquire with checked keys. Wait and lease are in seconds."""
    if len(keys) == 1:
        key = keys[0]
        return _ACQUIRE_HEAD.pack(ACQUIRE, 10 + len(key), request_id, wait, lease) + key
    records = _records(keys)
    return _ACQUIRE_HEAD.pack(ACQUIRE_SET, 10 + len(records), request_id, wait, lease) + records


def release_frame(request_id: int, token: int, keys: Sequence[bytes]) -> bytes:
    """Encode a release of checked keys."""
    if len(keys) == 1:
        key = keys[0]
        return _RELEASE_HEAD.pack(RELEASE, 16 + len(key), request_id, token) + key
    records = _records(keys)
    return _RELEASE_HEAD.pack(RELEASE_SET, 16 + len(records), request_id, token) + records


def position_hint_frame(request_id: int, first: int, now: int) -> bytes:
    """Encode the queue position hint that precedes a resent acquire.

    `first` is when that acquire was first sent. Both times are in µs.
    """
    return _HINT.pack(RELEASE, _HINT.size - _HEAD_SIZE_BYTES, request_id, first, b" ", now)


def client_name_frame(request_id: int, name: bytes) -> bytes:
    """Encode the frame that tells the server the client's name. Protocol, "Name the client"."""
    return release_frame(request_id, 1, (b"\n" + name,))


def hello_slot(hello: bytes) -> int | None:
    """Return the slot in a checked hello, or None for a single server."""
    return None if hello[11] == NO_SLOT else hello[11]


def withdrawal_key(hello: bytes) -> bytes:
    """Return the key that withdraws the acquires of a connection. Protocol, "Withdraw"."""
    return b"\0" + hello[12:].hex().encode()


def _records(keys: Sequence[bytes]) -> bytes:
    """Encode the keys of a set."""
    parts = [bytes((len(keys),))]
    for key in keys:
        parts.append(bytes((len(key),)))
        parts.append(key)
    return b"".join(parts)


def decode_reply(data: bytes, offset: int, voters: int) -> tuple[int, int, int, int] | None:
    """Decode the reply at an offset, or return None if it is incomplete.

    Returns the opcode, the request id, the value and the next offset. The value is the token of a
    grant, the slot of MOVED and LEADER, or the code of REFUSED. LEADER has the request id 0. voters
    is the number of nodes in the cluster, or 0 for a single server.
    """
    if offset == len(data):
        return None

    op = data[offset]
    layout = _REPLIES.get(op)
    if layout is None:
        raise ProtocolError(f"unknown reply opcode {op}")
    if op == LEADER and voters == 0:
        raise ProtocolError("leader announcement outside cluster mode")

    body_size = layout.size - _HEAD_SIZE_BYTES
    end = offset + layout.size
    if end > len(data):
        head = data[offset + 1 : offset + _HEAD_SIZE_BYTES]
        if len(head) < _HEAD_SIZE_BYTES - 1 or int.from_bytes(head, "big") == body_size:
            return None
        raise ProtocolError(_WRONG_SIZE)

    value = 0
    if layout is _PLAIN:
        _, size, request_id = layout.unpack_from(data, offset)
    elif layout is _WITH_TOKEN:
        _, size, request_id, value = layout.unpack_from(data, offset)
        if value == 0:
            raise ProtocolError("grant with token 0")
    elif layout is _WITH_BYTE:
        _, size, request_id, value = layout.unpack_from(data, offset)
        _check_byte(op, value, voters)
    else:
        _, size, value = layout.unpack_from(data, offset)
        request_id = 0
        _check_byte(op, value, voters)

    if size != body_size:
        raise ProtocolError(_WRONG_SIZE)
    return op, request_id, value, end


def _check_byte(op: int, value: int, voters: int) -> None:
    """Check a reply's one-byte value, which is an error code or a slot."""
    if op == REFUSED:
        if value not in _REFUSABLE:
            raise ProtocolError(f"unknown error code {value}")
    elif value != NO_SLOT and value >= voters:
        raise ProtocolError(f"slot {value} is outside the cluster")


class Identity(NamedTuple):
    """The server or cluster that the client expects in the handshake."""

    #: The number of nodes in the cluster, or 0 for a single server.
    voters: int
    fingerprint: bytes

    @classmethod
    def single(cls) -> Identity:
        """Return the identity that every single server has."""
        return cls(0, hashlib.sha256(b"ticketing/single/v3").digest())

    @classmethod
    def member(cls, fingerprint: bytes, voters: int) -> Identity:
        """Return the identity that all nodes of a cluster share."""
        return cls(voters, fingerprint)

    def proof(self, hello: bytes, token: bytes) -> bytes:
        """Check the server's hello, and return an HMAC that proves we know the client token.

        Protocol, "Connection".
        """
        magic, version, mode, slot = struct.unpack_from(">8sHBB", hello)
        if magic != _MAGIC:
            raise ProtocolError(
                "handshake: not a Ticketing server (wrong magic); check the address, and that both "
                "sides use TLS or neither"
            )
        if version != _VERSION:
            raise ProtocolError(
                f"handshake: server speaks another wire version ({version}, expected {_VERSION}); "
                f"{VERSION_REMEDY}"
            )

        if mode != int(self.voters > 0):
            raise ProtocolError(
                _OTHER_MODE.get(mode, f"handshake: unknown mode {mode}; {VERSION_REMEDY}")
            )
        if slot not in (range(self.voters) or (NO_SLOT,)):
            raise ProtocolError(
                f"handshake: the server's slot {slot} is outside the cluster; "
                "list the addresses of all its nodes"
            )

        message = _PROOF_DOMAIN + hello[8:11] + self.fingerprint + hello[11:]
        # Avoid hmac.digest(). It releases the GIL, so a fork could copy an OpenSSL lock while it is
        # held.
        return hmac.new(token, message, "sha256").digest()
