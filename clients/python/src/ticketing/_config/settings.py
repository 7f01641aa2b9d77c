"""Settings and arguments, with the same checks as on the server."""

import functools
import ipaddress
import math
import os
import ssl as _ssl
from collections.abc import Sequence
from dataclasses import dataclass
from numbers import Number
from typing import NamedTuple

from .. import _limits as limits
from .._errors import InvalidInputError
from .._listener import Listener
from .client_name import ClientName
from .tls import lenient, trusting
from .token_file import Token


@dataclass(frozen=True)
class Domain:
    """The server or cluster that issued a fencing token. Compare tokens only within one domain.

    Domains are equal if their fingerprints are. This makes the domains of all single servers equal,
    but you must still never compare tokens from two single servers.
    """

    #: The cluster's identity: 32 bytes. None for a single server.
    fingerprint: bytes | None = None

    def __str__(self) -> str:
        """Return "single", or the fingerprint in hexadecimal digits."""
        return "single" if self.fingerprint is None else self.fingerprint.hex()


# Make pickles refer to ticketing.Domain, which every release can import.
Domain.__module__ = "ticketing"


class Address(NamedTuple):
    """A server address."""

    host: str
    port: int

    def __str__(self) -> str:
        """Return "host:port", with an IPv6 address in brackets."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class DefaultAddress(str):
    """Marks the address that from_env() uses if the environment has none.

    The mark is a string type instead of an argument, so that it passes through the constructor of a
    user's subclass.
    """

    __slots__ = ()


@dataclass(frozen=True)
class Settings:
    """The checked settings of a broker."""

    addresses: tuple[Address, ...]
    domain: Domain
    token: Token
    ssl: _ssl.SSLContext | None
    server_hostname: str | None
    pending_limit: int
    listener: Listener | None
    client_name: ClientName
    #: Whether neither the program nor the environment gave an address.
    has_default_address: bool
    #: Whether the program chose the CAs to trust, with a file or a TLS context.
    has_own_cas: bool

    @property
    def voters(self) -> int:
        """The number of nodes in the cluster, or 0 for a single server."""
        return 0 if self.domain.fingerprint is None else len(self.addresses)

    def server_name(self, address: Address) -> str:
        """Return the name that the server's certificate must have."""
        return (self.server_hostname or address.host).lower().removesuffix(".")

    @classmethod
    def check(
        cls,
        addresses: str | Sequence[str],
        *,
        fingerprint: str | bytes | None,
        token: bytes | str | None,
        ssl: bool | str | os.PathLike[str] | _ssl.SSLContext,
        server_hostname: str | None,
        pending_limit: int,
        listener: Listener | None,
        client_name: ClientName,
    ) -> Settings:
        """Check the arguments of a broker."""
        listed = _listed(addresses)
        if len(listed) not in ((1,) if fingerprint is None else (3, 5)):
            raise InvalidInputError(
                f"{len(listed)} addresses and {'no' if fingerprint is None else 'a'} fingerprint: "
                "expected 1 address and no fingerprint for a single server, or 3 or 5 addresses "
                "and a fingerprint for a cluster"
            )

        if server_hostname is not None and not isinstance(server_hostname, str):
            raise InvalidInputError(f"server_hostname must be a str, not {server_hostname!r}")
        if server_hostname is not None and ssl is False:
            raise InvalidInputError(
                "server_hostname is set without ssl; enable ssl, or remove server_hostname"
            )

        secret = check_token(token)
        parsed = tuple(_address(text, secret) for text in listed)

        if not isinstance(pending_limit, int):
            raise InvalidInputError(f"pending_limit must be an int, not {pending_limit!r}")
        if not 1 <= pending_limit <= limits.PENDING_LIMIT_MAX:
            raise InvalidInputError(
                f"pending_limit {pending_limit}: it must be 1 to {limits.PENDING_LIMIT_MAX}"
            )
        if listener is not None and not isinstance(listener, Listener):
            raise InvalidInputError(f"listener must be a ticketing.Listener, not {listener!r}")

        return cls(
            parsed,
            Domain(None if fingerprint is None else _fingerprint(fingerprint)),
            Token(secret),
            _context(ssl),
            server_hostname,
            pending_limit,
            listener,
            client_name,
            has_default_address=isinstance(listed[0], DefaultAddress),
            has_own_cas=not isinstance(ssl, bool),
        )


def _listed(addresses: str | Sequence[str]) -> list[str]:
    listed: object = [addresses] if isinstance(addresses, str) else addresses
    if not isinstance(listed, Sequence) or not all(isinstance(text, str) for text in listed):
        raise InvalidInputError(
            f"addresses must be a str or a list of str items (got {type(addresses).__name__})"
        )

    # Don't quote a URL in the error, because it may contain a token.
    if any("://" in text or "@" in text for text in listed):
        raise InvalidInputError(
            "an address must be host:port, not a URL; pass a URL to Broker.from_url or "
            "AsyncBroker.from_url"
        )
    for text in listed:
        refuse_semicolons(text)
    return list(listed)


def refuse_semicolons(addresses: str) -> None:
    """Raise InvalidInputError for a list with the wrong separator."""
    if ";" in addresses:
        raise InvalidInputError("separate addresses with commas, not with semicolons")


def _bytes(name: str, value: object) -> bytes:
    """Convert a str or bytes-like value. An int is refused, because bytes(32) would be 32 zeros."""
    if isinstance(value, str):
        # os.environ represents bytes that aren't valid UTF-8 as surrogates.
        return value.encode(errors="surrogateescape")
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    raise InvalidInputError(f"{name} must be a str or bytes, not {type(value).__name__}")


def _context(ssl: bool | str | os.PathLike[str] | _ssl.SSLContext) -> _ssl.SSLContext | None:
    if isinstance(ssl, _ssl.SSLContext):
        return ssl
    if isinstance(ssl, bool):
        return lenient(_ssl.create_default_context()) if ssl else None

    if not isinstance(ssl, (str, os.PathLike)):
        raise InvalidInputError(
            "ssl must be True, False, the path of a CA file or an ssl.SSLContext, "
            f"not {type(ssl).__name__}"
        )
    if not os.fspath(ssl):  # With an empty path, Python would trust the system's CAs.
        raise InvalidInputError("ssl is an empty path; pass the path of a CA file, True or False")
    return trusting(ssl)


def check_token(token: bytes | str | None) -> bytes:
    """Validate a client token and return it without a trailing newline. None becomes b""."""
    if token is None:
        return b""
    secret = _bytes("token", token).removesuffix(b"\n").removesuffix(b"\r")
    if not limits.TOKEN_SIZE_BYTES_MIN <= len(secret) <= limits.TOKEN_SIZE_BYTES_MAX:
        raise InvalidInputError(
            f"token: the token has {len(secret)} bytes; use the server's client token, "
            f"which must be {limits.TOKEN_SIZE_BYTES_MIN} to {limits.TOKEN_SIZE_BYTES_MAX} bytes"
        )
    return secret


def _fingerprint(fingerprint: str | bytes) -> bytes:
    if isinstance(fingerprint, str):
        try:
            raw = bytes.fromhex(fingerprint.strip())
        except ValueError:
            raw = b""
    else:
        raw = _bytes("fingerprint", fingerprint)
    if len(raw) != limits.FINGERPRINT_SIZE_BYTES:
        raise InvalidInputError(
            f"fingerprint {fingerprint!r}: it must be {2 * limits.FINGERPRINT_SIZE_BYTES} "
            "hexadecimal digits, as printed by the server"
        )
    return raw


def _address(text: str, token: bytes) -> Address:
    invalid = InvalidInputError(
        f"address {text!r} is invalid; expected host:port, with an IPv6 address in brackets: "
        f"[::1]:{limits.PORT_DEFAULT}"
    )

    text = text.strip()
    has_port = ":" in text and not text.endswith("]")
    host, digits = text.rsplit(":", 1) if has_port else (text, str(limits.PORT_DEFAULT))
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
        try:
            ipaddress.IPv6Address(host)
        except ValueError as error:
            raise invalid from error
    elif not host or any(character in host for character in ":[], /"):
        raise invalid

    port = int(digits) if digits.isascii() and digits.isdecimal() and len(digits) <= 5 else 0
    if not 1 <= port <= 65535:
        raise invalid

    if not token and not is_loopback(host):
        raise InvalidInputError(
            f"address {text} cannot be used without a token: set the server's client token; "
            "only loopback addresses work without one"
        )
    return Address(host, port)


def is_loopback(host: str) -> bool:
    """Whether a host is localhost or a loopback address, and so needs no client token."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


class AdapterWait:
    """Marks a wait, in seconds, as coming from an adapter.

    Such a wait isn't rounded up, and its call queues if the broker is at its pending limit. The
    mark is a number type instead of an argument, so that it passes through a user's override of
    acquire_set.
    """

    __slots__ = ()


class WholeWait(AdapterWait, int):
    """An adapter's wait of whole seconds."""

    __slots__ = ()


class ExactWait(AdapterWait, float):
    """An adapter's wait with a fraction of a second."""

    __slots__ = ()


def turn_seconds(wait: float) -> float:
    """Return how long an adapter's call may wait for room under the pending limit.

    The time is capped, because all pending calls may be waiting for a lock that this caller holds.
    """
    return min(max(wait, limits.TURN_SECONDS_MIN), limits.WAIT_SECONDS_MAX)


class Terms(NamedTuple):
    """The validated durations of an acquire. Wait and lease are whole seconds."""

    wait: int
    lease: int
    budget: float
    #: The longest time to keep a long hold, in seconds, or 0 for a plain lease.
    hold_max: int
    #: Whether the wait came from wait_max. The call then repeats its request every 255 s.
    is_long_wait: bool = False
    #: The part of a second that an ExactWait has beyond `wait`.
    wait_fraction: float = 0
    #: How long the call may wait for a place under the pending limit.
    turn_wait: float = 0


def check_terms(
    wait: float | None,
    lease: float,
    budget: float,
    hold_max: float | None = None,
    wait_max: float | None = None,
) -> Terms:
    """Validate the durations of an acquire. The wait is rounded up, unless it is an ExactWait."""
    try:
        return _check_terms(wait, lease, budget, hold_max, wait_max)
    except TypeError as error:
        optional = {"wait": wait, "wait_max": wait_max, "hold_max": hold_max}
        times: dict[str, object] = {"lease": lease, "budget": budget}
        times |= {name: value for name, value in optional.items() if value is not None}
        for name, value in times.items():
            if not isinstance(value, Number):
                kind = "None" if value is None else type(value).__name__
                raise InvalidInputError(f"{name} must be a number of seconds, not {kind}") from None
        raise InvalidInputError(f"an acquire's times must be numbers of seconds: {error}") from None


def _check_wait(wait: float | None, wait_max: float | None) -> int:
    """Validate wait and wait_max, and return the one that applies, rounded up to seconds."""
    if wait is not None and wait >= limits.MISTAKEN_WAIT_SECONDS_MIN:
        raise InvalidInputError(
            f"wait {wait}: must be 0 to {limits.WAIT_SECONDS_MAX} seconds, not milliseconds; "
            "for a longer wait, use wait_max"
        )
    if wait is not None and not 0 <= wait <= limits.WAIT_SECONDS_MAX:
        raise InvalidInputError(
            f"wait {wait} s: it must be 0 to {limits.WAIT_SECONDS_MAX} s; "
            "use wait_max to wait longer"
        )

    seconds = wait if wait_max is None else wait_max
    if seconds is None:
        raise InvalidInputError("an acquire needs wait or wait_max; pass one of them, in seconds")
    if not 0 <= seconds <= limits.LONG_WAIT_SECONDS_MAX:
        raise InvalidInputError(
            f"wait_max {wait_max} s: it must be 0 to {limits.LONG_WAIT_SECONDS_MAX} s (7 days)"
        )
    return math.ceil(seconds)


@functools.lru_cache(typed=True)  # Most programs reuse the same few durations.
def _check_terms(
    wait: float | None, lease: float, budget: float, hold_max: float | None, wait_max: float | None
) -> Terms:
    # Comparisons with NaN are false, so NaN is refused.
    whole_wait = _check_wait(wait, wait_max)
    if not limits.LEASE_SECONDS_MIN <= lease <= limits.LEASE_SECONDS_MAX or lease % 1:
        remedy = "; for longer work, ask for a long hold with hold_max"
        raise InvalidInputError(
            f"lease {lease} s: it must be {limits.LEASE_SECONDS_MIN} to "
            f"{limits.LEASE_SECONDS_MAX} whole seconds"
            + (remedy if lease > limits.LEASE_SECONDS_MAX else "")
        )
    if not 0 <= budget < lease:
        raise InvalidInputError(
            f"work budget {budget} s: it must be at least 0 and less than the lease of {lease} s"
        )
    if hold_max is not None and (not lease <= hold_max <= limits.HOLD_SECONDS_MAX or hold_max % 1):
        raise InvalidInputError(
            f"hold_max {hold_max} s: it must be a whole number of seconds, from the lease of "
            f"{lease} s to {limits.HOLD_SECONDS_MAX} s (30 days)"
        )

    terms = Terms(whole_wait, int(lease), float(budget), int(hold_max or 0), bool(wait_max))
    if isinstance(wait, AdapterWait):
        terms = terms._replace(turn_wait=turn_seconds(wait))
    if isinstance(wait, ExactWait) and wait_max is None:
        return terms._replace(wait=int(wait), wait_fraction=wait % 1)
    return terms
