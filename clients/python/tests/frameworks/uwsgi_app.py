"""An application for uWSGI, which loads it once and then forks without the hooks of Python."""

from __future__ import annotations

import functools
import os
import time
from collections.abc import Iterable
from typing import TYPE_CHECKING

from ticketing import Broker, ClosedError

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIEnvironment


@functools.cache
def broker(process: int) -> Broker:
    """Return the broker of a process."""
    return Broker(os.environ["LOCK_SERVER"])


INHERITED = broker(os.getpid())
# A thread that wants the interpreter at the moment of such a fork can block the child.
while not all(
    connection.session and connection.session.accepted
    for connection in INHERITED._engine._router.connections
):
    time.sleep(0.01)
while not INHERITED._backend._sleep:
    time.sleep(0.01)


def app(environment: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    """Return the id of the process, or the error of the parent's broker."""
    start_response("200 OK", [("Content-Type", "text/plain")])
    chosen = INHERITED if environment["PATH_INFO"] == "/inherited" else broker(os.getpid())
    try:
        with chosen.acquire("order", wait=5, lease=30):
            return [str(os.getpid()).encode()]
    except ClosedError as error:
        return [str(error).encode()]
