"""Tests against the protocol's test vectors, split at every byte."""

from typing import Any

import pytest

from support import (
    BadFrameError,
    Request,
    decode_request,
    hello,
    load,
    reply_frame,
)
from ticketing import InvalidInputError
from ticketing import _wire as wire
from ticketing._config.keys import check_key, check_keys
from ticketing._core.session import Session

Case = dict[str, Any]


def cases(*topics: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(
        "case", [pytest.param(case, id=case["id"]) for topic in topics for case in load(topic)]
    )


def fields_of_request(case: Case) -> Request:
    fields = case["fields"]
    digits = fields["keys_hex"] if "keys_hex" in fields else [fields["key_hex"]]
    return Request(
        fields["op"],
        int(fields["request_id"]),
        tuple(bytes.fromhex(key) for key in digits),
        int(fields.get("wait", 0)),
        int(fields.get("lease", 0)),
        int(fields.get("token", 0)),
    )


@cases("invalid-value-request", "order-of-checks")
def test_invalid_values_are_refused_before_sending(case: Case) -> None:
    if case["layer"] == "frame":
        with pytest.raises(BadFrameError):
            decode_request(bytes.fromhex(case["hex"]))
        return
    request = fields_of_request(case)
    if case["code"] in ("2", "7"):
        return  # test_settings.py tests the lease, and a client never has token 0.
    try:
        keys = [key.decode() for key in request.keys]
        checked = (check_key(keys[0]),) if request.op in "AR" else check_keys(keys)
    except InvalidInputError, UnicodeDecodeError:
        return
    # The client sorts a set and removes duplicates instead of refusing it.
    assert case["code"] == "5"
    assert checked != request.keys or len(checked) == 1


@cases("invalid-frame-request")
def test_the_scripted_server_refuses_invalid_frames(case: Case) -> None:
    with pytest.raises(BadFrameError):
        decode_request(bytes.fromhex(case["hex"]))


def test_a_request_id_has_64_bits() -> None:
    """The scenarios replace the vectors' ids with the client's own, which are small."""
    data = bytes.fromhex("f1f2f3f4f5f6f7f8")
    request_id = int.from_bytes(data)
    assert wire.acquire_frame(request_id, 1, 30, (b"k",))[3:11] == data
    assert wire.release_frame(request_id, 1, (b"k",))[3:11] == data
    assert wire.decode_reply(b"T\0\x08" + data, 0, 0) == (ord("T"), request_id, 0, 11)


def accepted(voters: int) -> Session[int]:
    if voters == 0:
        session = Session[int](wire.Identity.single(), b"")
        session.handshake(hello() + b"\x01")
    else:
        session = Session[int](wire.Identity.member(bytes(32), voters), b"")
        session.handshake(hello(1, 0) + b"\x01")
    return session


@cases("invalid-frame-reply", "invalid-value-reply", "invalid-correlation")
def test_invalid_replies_end_the_session(case: Case) -> None:
    data = bytes.fromhex(case["hex"])
    for cut in range(len(data) + 1):
        session = accepted(case["voter_count"])
        for owner, digits in enumerate(case.get("requests_hex", [])):
            decoded = decode_request(bytes.fromhex(digits))
            assert decoded is not None
            request = decoded[0]
            session.last_id = request.request_id - 1
            if request.op in "AS":
                frame = session.acquire(owner, request.wait, request.lease, request.keys)
            else:
                frame = session.release(owner, request.token, request.keys)
            assert frame == bytes.fromhex(digits)
        with pytest.raises((wire.ProtocolError, wire.LeadershipLostError)):
            [*session.receive(data[:cut]), *session.receive(data[cut:])]


def identity(case: Case, fingerprint: bytes = bytes(32)) -> wire.Identity:
    if case["mode"] == "single":
        return wire.Identity.single()
    return wire.Identity.member(fingerprint, case.get("voter_count") or 5)


@cases("hello", "invalid-hello")
def test_hellos(case: Case) -> None:
    data = bytes.fromhex(case["hex"])
    for cut in range(len(data) + 1):
        session = Session[int](identity(case), b"")
        try:
            proof = session.handshake(data[:cut]) + session.handshake(data[cut:])
        except wire.ProtocolError:
            assert case["expect"] == "reject"
        else:
            assert len(proof) == (32 if case["expect"] == "ok" else 0)


@cases("proof", "invalid-proof")
def test_proofs(case: Case) -> None:
    if case["direction"] == "result":
        session = Session[int](wire.Identity.single(), b"")
        session.handshake(hello())
        with pytest.raises(wire.ProtocolError):
            session.handshake(bytes.fromhex(case["hex"]))
        return
    fields = case["fields"]
    token, nonce = bytes.fromhex(fields["token_hex"]), bytes.fromhex(fields["nonce_hex"])
    expected = identity(case, bytes.fromhex(fields["fingerprint_hex"]))
    proof = expected.proof(hello(int(fields["mode"]), int(fields["slot"]), nonce), token)
    assert (proof.hex() == case["hex"]) == (case["expect"] == "ok")


def test_verdicts() -> None:
    session = Session[int](wire.Identity.single(), b"")
    session.handshake(hello())
    with pytest.raises(wire.TokenRefusedError):
        session.handshake(b"\x00")


def test_replies_can_be_split_anywhere() -> None:
    data = (
        reply_frame("L", 0, 2)
        + reply_frame("S", 3, 7)
        + reply_frame("M", 2, 255)
        + reply_frame("E", 1, 2)
    )
    for cut in range(len(data) + 1):
        session = accepted(3)
        session.acquire(1, 0, 1, [b"a"])
        session.release(2, 9, [b"a"])
        session.acquire(3, 0, 1, [b"a", b"b"])
        replies = [*session.receive(data[:cut]), *session.receive(data[cut:])]
        assert [(owner, chr(op), value) for owner, op, value, _ in replies] == [
            (None, "L", 2),
            (3, "S", 7),
            (2, "M", 255),
            (1, "E", 2),
        ]
        assert session.outstanding == 0


def test_replies_directly_after_the_handshake_are_kept() -> None:
    session = Session[int](wire.Identity.member(bytes(32), 3), b"")
    session.handshake(hello(1, 0) + b"\x01" + reply_frame("L", 0, 1))
    assert session.accepted
    assert [value for _, _, value, _ in session.receive(b"")] == [1]
