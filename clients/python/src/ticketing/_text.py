"""Text as editors, shells and env files leave it."""

from __future__ import annotations

from typing import Final

BOM: Final = "\ufeff"


def unquoted(text: str) -> str:
    """Remove one pair of quotes."""
    is_quoted = len(text) >= 2 and text[0] == text[-1] and text[0] in "'\""
    return text[1:-1] if is_quoted else text


def trimmed(text: str) -> str:
    """Remove a byte order mark, outer white space and one pair of quotes."""
    return unquoted(text.removeprefix(BOM).strip())


def decoded(data: bytes, encoding: str) -> str | None:
    """Return None for bytes that are no text, or have a zero. Python's error would keep them."""
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError:
        return None
    return None if "\0" in text else text
