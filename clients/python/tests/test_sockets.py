"""Options of the sockets."""

import socket

import pytest

from ticketing._backends.sockets import open_socket


@pytest.mark.skipif(not hasattr(socket, "TCP_KEEPIDLE"), reason="this platform lacks the options")
def test_an_idle_connection_is_checked_after_20_seconds() -> None:
    with open_socket(socket.AF_INET, socket.SOCK_STREAM, 0) as tcp:
        assert tcp.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        options = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
        assert [tcp.getsockopt(socket.IPPROTO_TCP, option) for option in options] == [20, 5, 3]
