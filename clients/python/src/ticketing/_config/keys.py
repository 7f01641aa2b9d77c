"""Keys, with the same checks as on the server."""

from collections.abc import Iterable

from .. import _limits as limits
from .._errors import InvalidInputError


def check_key(key: str) -> bytes:
    """Check a key and return its bytes."""
    if not isinstance(key, str):
        raise InvalidInputError(f"a key must be a str, not {type(key).__name__}")

    try:
        raw = key.encode()
    except UnicodeEncodeError as error:
        raise InvalidInputError(
            "a key must be valid Unicode; this one has a lone surrogate"
        ) from error

    has_valid_size = limits.KEY_SIZE_BYTES_MIN <= len(raw) <= limits.KEY_SIZE_BYTES_MAX
    if not has_valid_size or " " in key or "\n" in key or "\r" in key:
        raise InvalidInputError(
            f"key {key[: limits.KEY_SIZE_BYTES_MAX]!r} ({len(raw)} bytes): a key must be "
            f"{limits.KEY_SIZE_BYTES_MIN} to {limits.KEY_SIZE_BYTES_MAX} bytes of UTF-8, with no "
            "spaces or line breaks; ticketing.key_for_name turns any non-empty name into a key"
        )
    return raw


def check_keys(keys: Iterable[str]) -> tuple[bytes, ...]:
    """Check the keys, sort them by their bytes and remove duplicates."""
    if isinstance(keys, str):
        raise InvalidInputError("keys must be a list of str; use acquire() for one key")
    raw = tuple(sorted({check_key(key) for key in keys}))
    if not 1 <= len(raw) <= limits.SET_KEY_COUNT_MAX:
        raise InvalidInputError(
            f"the key set has {len(raw)} keys; "
            f"expected 1 to {limits.SET_KEY_COUNT_MAX} distinct keys"
        )
    return raw


def decoded(keys: tuple[bytes, ...]) -> tuple[str, ...]:
    """Convert validated keys back to strings."""
    return tuple(key.decode() for key in keys)
