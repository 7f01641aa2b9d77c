"""The name under which operators see a broker. BEHAVIOUR.md, "Client name"."""

import os
import re
import socket
import sys
from collections.abc import Callable
from pathlib import PurePath
from typing import Final

from .._errors import InvalidInputError
from .._limits import CLIENT_NAME_HOST_SIZE_BYTES_MAX, CLIENT_NAME_SIZE_BYTES_MAX
from .text import cleaned

CLIENT_NAME: Final = "TICKETING_CLIENT_NAME"

#: Returns the name for a new connection, which is empty if the name is off. It is a function
#: because the default has the process id, which changes in a fork.
type ClientName = Callable[[], bytes]

_SURROGATE: Final = re.compile("[\ud800-\udfff]")
#: The interpreter's option -m. Flags may come before it and the module after it, as in -umshop.
_MODULE_OPTION: Final = re.compile("-[bBdEiIOPqRsStuvx]*m(.*)")


def choose_client_name(option: str | None) -> ClientName:
    """Use the client_name option, or else TICKETING_CLIENT_NAME, or else host/pid/program."""
    if option is not None:
        name = check_client_name(option, "client_name")
    elif (variable := os.environ.get(CLIENT_NAME)) is not None:
        name = check_client_name(variable, CLIENT_NAME)
    else:
        return _default()
    return lambda: name


def check_client_name(value: object, source: str) -> bytes:
    """Validate and encode a client name, returning b"" for "off". Errors don't quote the name."""
    if not isinstance(value, str):
        problem = f"must be a str, not {type(value).__name__}"
    elif _SURROGATE.search(value):
        problem = "is not valid Unicode"
    elif "://" in value:
        problem = "looks like a URL, which may contain a token, and names are logged"
    elif not 1 <= len(name := cleaned(value).encode()) <= CLIENT_NAME_SIZE_BYTES_MAX:
        problem = f"has {len(name)} bytes"
    else:
        return b"" if name.lower() == b"off" else name

    raise InvalidInputError(
        f"{source} {problem}; use a name of 1 to {CLIENT_NAME_SIZE_BYTES_MAX} bytes of UTF-8, "
        'or "off" to send no name'
    )


def _default() -> ClientName:
    host = _cut(_host(), CLIENT_NAME_HOST_SIZE_BYTES_MAX) or "-"
    program = _program() or "-"
    return lambda: _cut(f"{host}/{os.getpid()}/{program}", CLIENT_NAME_SIZE_BYTES_MAX).encode()


def _cut(text: str, size_bytes: int) -> str:
    """Truncate to size_bytes at a character boundary. Text that can't be encoded becomes "?"."""
    return text.encode(errors="replace")[:size_bytes].decode(errors="ignore")


def _host() -> str:
    try:
        return socket.gethostname()
    except OSError:
        return ""


def _program() -> str:
    """Return the main module or script, or the interpreter if there is none, as with -c.

    The name is not taken from sys.argv, because a process title set there may contain arguments.
    """
    # In a child that multiprocessing has spawned, the main module is called __mp_main__.
    main = sys.modules.get("__mp_main__") or sys.modules.get("__main__")
    module = getattr(getattr(main, "__spec__", None), "name", None) or _starting_module()
    if isinstance(module, str) and module != "__main__":
        return module.removesuffix(".__main__")

    # sys.executable is derived from argv[0], so it may be a process title instead of a file.
    interpreter = sys.executable if os.path.isfile(sys.executable or "") else ""
    path = PurePath(str(getattr(main, "__file__", None) or interpreter))
    return path.parent.name if path.stem == "__main__" else path.name  # A folder or a zip file.


def _starting_module() -> str | None:
    """Return the module named by `python -m`, while it is too early to find it in __main__."""
    if getattr(sys, "argv", [])[:1] == ["-m"]:
        arguments = iter(sys.orig_argv[1:])
        for argument in arguments:
            if option := _MODULE_OPTION.fullmatch(argument):
                return option[1] or next(arguments, None)
    return None
