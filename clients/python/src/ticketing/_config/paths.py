"""Recognises PEM text that was passed in place of a file's path."""

import os
from typing import Final

from .._errors import InvalidInputError

#: "-----BEGIN" in plain text, and in Base64 at each of the three possible byte alignments.
_PEM_MARKS: Final = ("-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO")


def refuse_secret(name: str, path: str | os.PathLike[str]) -> None:
    """Raise InvalidInputError if the path doesn't exist and looks like PEM text.

    Call this before open(), whose error would quote the path.
    """
    text = os.fsdecode(path)
    joined = "".join(text.split())  # Base64 is often wrapped across lines.
    has_pem = any(mark in joined for mark in _PEM_MARKS)

    if has_pem and not os.path.exists(path):
        raise InvalidInputError(
            f"{name} (hidden: looks like PEM text, but a path is expected): "
            "no such file; save the value in a file, and pass that file's path"
        )
