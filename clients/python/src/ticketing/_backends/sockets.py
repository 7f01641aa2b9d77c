"""The TCP sockets of all brokers in this process."""

import contextlib
import os
import socket
from weakref import WeakSet

#: TCP keepalive options, which are set where the platform supports them. They detect a dead idle
#: connection after 35 s, instead of more than 2 h.
_KEEPALIVE = {
    "TCP_KEEPIDLE" if hasattr(socket, "TCP_KEEPIDLE") else "TCP_KEEPALIVE": 20,  # macOS's name.
    "TCP_KEEPINTVL": 5,
    "TCP_KEEPCNT": 3,
}

#: The brokers' sockets, which a forked child must let go of. Some may already be closed.
_SOCKETS: WeakSet[socket.socket] = WeakSet()


def open_socket(family: int, kind: int, protocol: int) -> socket.socket:
    """Open a TCP socket that does not block."""
    tcp = socket.socket(family, kind, protocol)
    _SOCKETS.add(tcp)
    tcp.setblocking(False)

    tcp.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE.items():
        with contextlib.suppress(AttributeError, OSError):
            tcp.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)

    tcp.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return tcp


def _close_copies() -> None:
    """Drop a forked child's copies of the sockets, so that the connections end with the parent.

    The descriptors are redirected to /dev/null instead of closed, because the child's copy of an
    event loop may still close them later.
    """
    copies = [stream.fileno() for stream in _SOCKETS if stream.fileno() >= 0]
    if copies:
        null = os.open(os.devnull, os.O_RDWR)
        for copy in copies:
            os.dup2(null, copy, inheritable=False)
        os.close(null)
    # A daemonising child may close and reuse these descriptor numbers, and then fork again.
    _SOCKETS.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_copies)
