"""Reads a connection's settings from environment variables. Errors don't quote their values."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from .._errors import InvalidInputError
from .._limits import PORT_DEFAULT
from .settings import Address, check_token
from .target import Target, Tls
from .text import cleaned
from .url import check_size, parse_fingerprint, parse_hosts, parse_url

URL: Final = "TICKETING_URL"
_ADDRESSES: Final = "TICKETING_ADDRESSES"
_FINGERPRINT: Final = "TICKETING_FINGERPRINT"
_TOKEN: Final = "TICKETING_TOKEN"
_TOKEN_FILE: Final = "TICKETING_TOKEN_FILE"
_TLS: Final = "TICKETING_TLS"
_CA: Final = "TICKETING_TLS_CA"
_SERVER_NAME: Final = "TICKETING_TLS_SERVER_NAME"
#: All the environment variables that configure a connection.
VARIABLES: Final = (URL, _ADDRESSES, _FINGERPRINT, _TOKEN, _TOKEN_FILE, _TLS, _CA, _SERVER_NAME)

_MODES: Final[tuple[Tls, ...]] = ("off", "system", "insecure")


def read_environment(environment: Mapping[str, str]) -> Target:
    """Combine TICKETING_URL with the other variables, and raise if they contradict each other."""
    url = _read(environment, URL, str)
    base = None if url is None else parse_url(environment[URL], URL)

    mode = _read(environment, _TLS, _mode)
    ca = _read(environment, _CA, str)
    given = Target(
        _read(environment, _ADDRESSES, _addresses) or (),
        tls="ca" if ca else mode or "off",
        fingerprint=_read(environment, _FINGERPRINT, parse_fingerprint),
        token=_read(environment, _TOKEN, check_token),
        token_file=_read(environment, _TOKEN_FILE, str),
        ca=ca,
        server_name=_read(environment, _SERVER_NAME, str),
    )

    for one, other in ((_TOKEN, _TOKEN_FILE), (_TLS, _CA)):
        if one in environment and other in environment:
            raise InvalidInputError(f"{one} and {other} are both set; unset one of them")

    if base is not None:
        _check_agreement(base, given, mode)
        return _completed(base, given)

    if given.server_name and given.tls == "off":
        raise InvalidInputError(f"{_SERVER_NAME} needs TLS; unset it, or set {_TLS} or {_CA}")
    if given.addresses:
        return given
    return replace(given, addresses=(Address("127.0.0.1", PORT_DEFAULT),), is_default=True)


def _read[T](environment: Mapping[str, str], name: str, parse: Callable[[str], T]) -> T | None:
    text = environment.get(name)
    if text is None:
        return None

    check_size(text, name)
    if name not in (_TOKEN, _TOKEN_FILE, _CA):
        text = cleaned(text)
    if not text:
        raise InvalidInputError(f"{name} is empty; set a value, or unset it")
    if name not in (URL, _TOKEN) and "://" in text:
        raise InvalidInputError(f"{name} is a URL; set {URL} instead")

    try:
        return parse(text)
    except InvalidInputError as error:
        raise InvalidInputError(f"{name}: {error}") from None


def _addresses(text: str) -> tuple[Address, ...]:
    if "@" in text:
        raise InvalidInputError(f"an address must be host:port, not a URL; set {URL} instead")
    return parse_hosts(text)


def _mode(text: str) -> Tls:
    for mode in _MODES:
        if text.lower() == mode:
            return mode
    raise InvalidInputError(f"it must be off, system or insecure; for a CA file, set {_CA}")


def _check_agreement(url: Target, given: Target, mode: Tls | None) -> None:
    def differ(one: object, other: object) -> bool:
        return bool(one and other and one != other)

    is_plain = url.tls == "off"
    contradictions = {
        _ADDRESSES: differ(sorted(given.addresses), sorted(url.addresses)),
        _FINGERPRINT: differ(given.fingerprint, url.fingerprint),
        _TOKEN: given.token and (url.token_file or differ(given.token, url.token)),
        _TOKEN_FILE: given.token_file and (url.token or differ(given.token_file, url.token_file)),
        _TLS: differ(mode, url.tls),
        _CA: given.ca and (is_plain or differ(given.ca, url.ca)),
        _SERVER_NAME: given.server_name
        and (is_plain or differ(given.server_name, url.server_name)),
    }

    for name, contradicts in contradictions.items():
        if contradicts:
            raise InvalidInputError(f"{name} contradicts {URL}; unset one of them")


def _completed(url: Target, given: Target) -> Target:
    return Target(
        url.addresses,
        tls="ca" if given.ca else url.tls,
        fingerprint=url.fingerprint or given.fingerprint,
        token=url.token or given.token,
        token_file=url.token_file or given.token_file,
        ca=url.ca or given.ca,
        server_name=url.server_name or given.server_name,
    )
