"""Parses a URL. Errors don't quote it, because any part of it may hold a misplaced token."""

import ipaddress
import re
from typing import Final
from urllib.parse import unquote_to_bytes

from .._errors import InvalidInputError
from .._limits import FINGERPRINT_SIZE_BYTES, PORT_DEFAULT, SETTING_SIZE_BYTES_MAX
from .settings import Address, check_token, refuse_semicolons
from .target import Target
from .text import BLANK, cleaned, decoded, pasting_hint, trimmed

_PARAMETERS: Final = ("fingerprint", "token_file", "ca", "server_name")
_PORT_MAX: Final = 65_535


def parse_url(url: str, source: str = "URL") -> Target:
    """Parse a URL. `source` says where it came from, and is the prefix of error messages."""
    if not isinstance(url, str):
        raise InvalidInputError(f"the URL must be a str, not {type(url).__name__}")
    check_size(url, source)
    url = cleaned(url)
    try:
        return _parse(url)
    except InvalidInputError as error:
        raise InvalidInputError(f"{source}: {error}{pasting_hint(url)}") from None


def check_size(text: str, source: str) -> None:
    """Raise InvalidInputError if a URL or an environment variable is too long to be valid."""
    if len(text) > SETTING_SIZE_BYTES_MAX:
        raise InvalidInputError(
            f"{source}: it is longer than {SETTING_SIZE_BYTES_MAX} bytes; "
            "check where its value comes from"
        )


def _parse(url: str) -> Target:
    scheme, slashes, rest = url.partition("://")
    if not slashes or not scheme.isascii() or scheme.lower() not in ("ticketing", "ticketings"):
        raise InvalidInputError("it must begin with ticketing://, or with ticketings:// for TLS")
    if re.search(r"[#\x00-\x20\x7f-\x9f]", rest):
        raise InvalidInputError(
            "it contains a #, a space or a control character; "
            "escape # as %23, a space as %20, and so on"
        )

    rest, _, query = rest.partition("?")
    authority, _, path = rest.partition("/")
    if path:
        raise InvalidInputError(
            "it contains a path; remove it, or escape any / in the token as %2F"
        )

    escaped, at, hosts = authority.rpartition("@")
    if at and not escaped:
        raise InvalidInputError("the token before the @ is empty; add the token, or remove the @")
    token = check_token(_unescaped(escaped, "the token")) if at else None

    addresses = parse_hosts(hosts)
    values = _parameters(query)
    has_tls = scheme.lower() == "ticketings"
    if not has_tls and ("ca" in values or "server_name" in values):
        raise InvalidInputError("ca and server_name need TLS; start the URL with ticketings://")
    if token is not None and "token_file" in values:
        raise InvalidInputError("it contains both a token and token_file; remove one of them")

    return Target(
        addresses,
        tls="ca" if "ca" in values else "system" if has_tls else "off",
        fingerprint=parse_fingerprint(values["fingerprint"]) if "fingerprint" in values else None,
        token=token,
        token_file=values.get("token_file"),
        ca=values.get("ca"),
        server_name=values.get("server_name"),
    )


def parse_hosts(hosts: str) -> tuple[Address, ...]:
    """Return the addresses of a server or a cluster."""
    refuse_semicolons(hosts)
    addresses = tuple(_address(trimmed(text)) for text in hosts.split(","))
    if len(addresses) not in (1, 3, 5):
        raise InvalidInputError(
            f"it has {len(addresses)} hosts; "
            "expected 1 for a single server, or 3 or 5 for a cluster"
        )
    return addresses


def parse_fingerprint(text: str) -> str:
    """Return a fingerprint in lower case."""
    digits = 2 * FINGERPRINT_SIZE_BYTES
    if not re.fullmatch(f"[0-9a-fA-F]{{{digits}}}", text):
        raise InvalidInputError(
            f"the fingerprint must be {digits} hexadecimal digits, as printed by the server"
        )
    return text.lower()


def _address(text: str) -> Address:
    if text.startswith("[") or text.count(":") > 1:
        match = re.fullmatch(r"\[([0-9a-fA-F:.]+)\](?::(.*))?", text)
        if match is None or not _is_ipv6(match[1]):
            raise InvalidInputError(
                "a host is invalid; "
                f"put IPv6 addresses (and only those) in brackets: [::1]:{PORT_DEFAULT}"
            )
    else:
        match = re.fullmatch(r"([A-Za-z0-9._-]+)(?::(.*))?", text)
        if match is None:
            raise InvalidInputError(
                "a host is missing or invalid; "
                "expected an IP address, or a name made of letters, digits, '.', '-' and '_'"
            )

    host, port = match.groups(str(PORT_DEFAULT))
    if not re.fullmatch("[0-9]{1,5}", port) or not 1 <= int(port) <= _PORT_MAX:
        raise InvalidInputError(
            "a port is invalid; "
            f"expected a number from 1 to {_PORT_MAX}, or omit it to use {PORT_DEFAULT}"
        )
    return Address(host, int(port))


def _is_ipv6(text: str) -> bool:
    try:
        ipaddress.IPv6Address(text)
    except ValueError:
        return False
    return True


def _parameters(query: str) -> dict[str, str]:
    values: dict[str, str] = {}
    for pair in query.split("&") if query else ():
        name, _, value = pair.partition("=")
        if name not in _PARAMETERS:
            raise InvalidInputError(
                f"unknown parameter; expected one of {', '.join(_PARAMETERS)}. A token goes "
                "before @, with any ? escaped as %3F"
            )
        if name in values:
            raise InvalidInputError(f"the parameter {name} appears twice; remove one")
        if not value:
            raise InvalidInputError(f"the parameter {name} is empty; set a value, or remove it")
        values[name] = _unescaped(value, f"the parameter {name}")

    for name in values.keys() & ("fingerprint", "server_name"):
        values[name] = cleaned(values[name])
    if "server_name" in values and (
        not values["server_name"] or BLANK.search(values["server_name"])
    ):
        raise InvalidInputError(
            "server_name is empty or contains whitespace; use a name from the certificate"
        )
    return values


def _unescaped(text: str, part: str) -> str:
    if re.search("%(?![0-9a-fA-F]{2})", text):
        raise InvalidInputError(f"{part} contains an invalid % escape; write a literal % as %25")
    result = decoded(unquote_to_bytes(text.encode(errors="surrogatepass")))
    if result is None:
        raise InvalidInputError(
            f"{part} must be UTF-8 with no NUL bytes; check its percent-encoding"
        )
    return result
