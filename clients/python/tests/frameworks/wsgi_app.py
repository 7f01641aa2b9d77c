"""An application for servers that load it once and then fork. The master holds a lock."""

import contextlib
import os
from collections.abc import Iterable
from typing import TYPE_CHECKING

from ticketing import Broker, ClosedError

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIEnvironment

broker = Broker.from_env()
masters = broker.acquire("master", wait=20, lease=250)


def app(_: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    """Return the id of the process, unless it can release the master's lock."""
    with broker.acquire("order", wait=20, lease=30):
        start_response("200 OK", [("Content-Type", "text/plain")])
        with contextlib.suppress(ClosedError):
            masters.release()
            return [b"released"]
        return [str(os.getpid()).encode()]
