"""Locks, jobs and blocks whose release or first renewal gets no answer from a real server."""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
import threading
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

from support import PATIENCE
from ticketing import AsyncBroker, Broker
from ticketing.jobs import run_once
from ticketing.locks import AsyncLock, Lock, LockError
from ticketing.testing import DevServer


class Proxy:
    """Passes all requests on, and keeps back the answers of one kind."""

    def __init__(self, server: DevServer, listener: socket.socket) -> None:
        url = urlsplit(server.url)
        self._server = (url.hostname or "", url.port or 0)
        self._listener = listener
        self.address = "{}:{}".format(*listener.getsockname())
        self.kept_opcode = b"R"
        #: Whether the connection is then closed, or stays silent as with a frozen disk.
        self.closes = True
        self.kept_count = 0

    def serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                threading.Thread(target=self._relay, args=[client], daemon=True).start()

    def _relay(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection(self._server) as server:
            while True:
                for source in select.select([client, server], [], [])[0]:
                    if not (data := source.recv(4096)):
                        return
                    if source is client:
                        server.sendall(data)
                    elif not data.startswith(self.kept_opcode):
                        client.sendall(data)
                    else:
                        self.kept_count += 1
                        if self.closes:
                            return


@pytest.fixture
def proxy(ticketing_server: DevServer, monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    # The proxy looks only at the first answer of each read, which could be the one to the name.
    monkeypatch.setenv("TICKETING_CLIENT_NAME", "off")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        started = Proxy(ticketing_server, listener)
        thread = threading.Thread(target=started.serve)
        thread.start()
        yield started
        listener.shutdown(socket.SHUT_RDWR)
        thread.join(PATIENCE)


@pytest.mark.parametrize("closes", [True, False], ids=["lost connection", "frozen disk"])
def test_a_repeated_release_is_no_loss_of_a_lock(
    proxy: Proxy, caplog: pytest.LogCaptureFixture, closes: bool
) -> None:
    proxy.closes = closes
    with Broker(proxy.address) as broker, Lock(broker, "k", 200, blocking=False):
        pass
    assert proxy.kept_count
    assert not caplog.records


def test_a_repeated_release_is_no_loss_of_a_job_a_block_or_an_asyncio_lock(
    proxy: Proxy, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        async with AsyncBroker(proxy.address) as broker, AsyncLock(broker, "k", 200):
            pass

    asyncio.run(main())
    with Broker(proxy.address) as broker:
        assert run_once(broker, "job", hold_min=0, lease=200)(lambda: "done")() == "done"
        with broker.acquire("block", wait=0, lease=200):
            pass
    assert proxy.kept_count >= 3
    assert not caplog.records


@pytest.mark.ticketing(long_holds=True)
def test_an_extension_without_an_answer_fails_and_leaves_the_lock_its_time(proxy: Proxy) -> None:
    proxy.kept_opcode, proxy.closes = b"G", False
    with Broker(proxy.address) as broker, Lock(broker, "k", 200, blocking=False) as lock:
        assert lock.ticket is not None
        end = lock.ticket.valid_before
        with pytest.raises(LockError, match="no server has confirmed"):
            lock.extend(600)
        assert lock.ticket.valid_before == end
        proxy.kept_opcode = b"none"
        assert lock.extend(600)
