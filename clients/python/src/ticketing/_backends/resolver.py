"""Look-ups of host names."""

import socket
from collections.abc import Callable

from .._config.settings import Address
from .._core.connection import Found
from .fork import fork_guard, guarded_thread

# getaddrinfo() would import the codecs for host names in the broker's thread. If the process forked
# during that import, the module's import lock would stay locked in the child.
"\xfc".encode("idna")


def look_up(address: Address, done: Callable[[Found], None]) -> None:
    """Resolve a host, and pass its addresses or the error to `done`, possibly in another thread.

    A DNS lookup can be slow and can't be cancelled. So it runs in a daemon thread, which delays
    neither close() nor the program's exit.
    """
    numeric = _found(address, socket.AI_NUMERICHOST)
    if not isinstance(numeric, Exception):
        done(numeric)
        return

    thread = guarded_thread(lambda: done(_found(address)), "ticketing-names")
    try:
        thread.start()
    except RuntimeError as error:  # The system has no more threads.
        done(error)


def _found(address: Address, flags: int = 0) -> Found:
    try:
        with fork_guard().look_up():
            return list(
                socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM, flags=flags)
            )
    except (OSError, UnicodeError) as error:  # UnicodeError: invalid host name.
        return error
