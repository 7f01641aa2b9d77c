"""Uses both brokers with TLS, name lookups and errors, and prints what their threads import.

TICKETING_URL must name a server with TLS and long holds.
"""

import asyncio
import builtins
import contextlib
import logging
import os
import socket
import threading
import time
from pathlib import Path
from typing import Any

import ticketing
from ticketing.locks import Lock

original_import = builtins.__import__
original_getaddrinfo = socket.getaddrinfo
main_thread = threading.get_ident()


def record_import(name: str, *arguments: Any, **options: Any) -> Any:
    if threading.get_ident() != main_thread:
        print(name)
    return original_import(name, *arguments, **options)


def getaddrinfo(host: str, port: int, *, flags: int, **options: Any) -> Any:
    """Make the lookup of any name but localhost fail, without asking a name server."""
    flags = flags if host == "localhost" else socket.AI_NUMERICHOST
    return original_getaddrinfo(host, port, flags=flags, **options)


logging.basicConfig(level=logging.DEBUG)
builtins.__import__ = record_import
socket.getaddrinfo = getaddrinfo  # type: ignore[assignment]

token, _, rest = os.environ["TICKETING_URL"].removeprefix("ticketings://").partition("@")
address, _, query = rest.partition("?")
address = address.replace("127.0.0.1", "localhost")
url = f"ticketings://{address}?{query}&token_file=token"


async def block_the_loop() -> None:
    """Make the renewal thread connect and renew."""
    async with ticketing.AsyncBroker.from_url(url) as broker:
        async with broker.acquire("async", wait=20, lease=6, hold_max=60):
            time.sleep(4)  # noqa: ASYNC251


Path("token").write_text("a token that the server refuses")
with ticketing.Broker.from_url(url, listener=ticketing.Listener()) as broker:
    with contextlib.suppress(ticketing.UnauthorizedError, ticketing.NotConnectedError):
        broker.ready(1)
    Path("token").write_text(token)

    with Lock(broker, "k", timeout=20) as lock, contextlib.suppress(ticketing.TimeoutError):
        lock.extend(30)
        broker.acquire("k", wait=1, lease=5)

with socket.socket() as closed_port:
    closed_port.bind(("127.0.0.1", 0))
    failing = [
        ticketing.Broker("{}:{}".format(*closed_port.getsockname())),
        ticketing.Broker("b\xfccher.invalid", token=token),
        ticketing.Broker(address, token=token, ssl=True),
    ]
    for broker in failing:
        with broker, contextlib.suppress(ticketing.NotConnectedError):
            broker.ready(0.5)

asyncio.run(block_the_loop())
