"""A small lock server for any number of clients, in a thread."""

import asyncio
import contextlib
import itertools
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

from support import PATIENCE, Request, decode_request, hello, reply_frame, withdrawal_key
from ticketing import Broker


class _Acquire(NamedTuple):
    """An acquire in the queue of its key. The first one holds the lock."""

    peer: asyncio.StreamWriter
    request_id: int
    token: int
    #: The keys and tokens with which a client releases or withdraws it.
    names: tuple[tuple[bytes, int], ...]


class LockServer:
    """Grants locks on single keys in order. It ignores waits and leases."""

    def __init__(self) -> None:
        self.address = ""
        #: The connections that it has accepted so far.
        self.connection_count = 0
        self._queues: defaultdict[bytes, list[_Acquire]] = defaultdict(list)
        self._numbers = itertools.count(1 << 50)
        self._changed = threading.Condition()

    def expect(self, key: str, count: int) -> None:
        """Wait until this many clients hold the lock or wait for it."""
        self._expect(lambda: len(self._queues[key.encode()]) == count)

    def expect_free(self) -> None:
        """Wait until no client holds a lock or waits for one."""
        self._expect(lambda: not any(self._queues.values()))

    def forget(self, key: str) -> None:
        """Drop the requests that a killed client has left in a queue."""
        with self._changed:
            self._queues[key.encode()].clear()

    def _expect(self, condition: Callable[[], bool]) -> None:
        with self._changed:
            assert self._changed.wait_for(condition, PATIENCE), self._queues

    async def run(self, started: threading.Event, stopped: threading.Event) -> None:
        """Serve until the event is set."""
        server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.address = "{}:{}".format(*server.sockets[0].getsockname())
        started.set()
        await asyncio.to_thread(stopped.wait)

        # A newly accepted connection leaks if the server closes before asyncio has set it up.
        asyncio.get_running_loop().remove_reader(server.sockets[0].fileno())
        await asyncio.sleep(0)
        server.close()

    async def _serve(self, reader: asyncio.StreamReader, peer: asyncio.StreamWriter) -> None:
        self.connection_count += 1
        nonce = next(self._numbers).to_bytes(16, "big")
        peer.write(hello(nonce=nonce))
        data = b""
        with contextlib.closing(peer), contextlib.suppress(OSError, EOFError):
            await reader.readexactly(32)
            peer.write(b"\x01")
            while received := await reader.read(1 << 16):
                data += received
                while decoded := decode_request(data):
                    data = data[decoded[1] :]
                    with self._changed:
                        self._handle(decoded[0], peer, withdrawal_key(nonce))
                        self._changed.notify_all()

    def _handle(self, request: Request, peer: asyncio.StreamWriter, withdrawal: bytes) -> None:
        (key,) = request.keys
        request_id = request.request_id
        if request.is_hint or request.is_client_name:
            peer.write(reply_frame("E", request_id, 1))
        elif request.op == "A":
            token = next(self._numbers)
            names = ((key, token), (withdrawal, request_id))
            self._queues[key].append(_Acquire(peer, request_id, token, names))
            if len(self._queues[key]) == 1:
                self._grant(key)
        else:
            self._end((key, request.token))
            peer.write(reply_frame("R", request_id))

    def _end(self, name: tuple[bytes, int]) -> None:
        for key, queue in self._queues.items():
            for position, acquire in enumerate(queue):
                if name in acquire.names:
                    del queue[position]
                    if position > 0:
                        acquire.peer.write(reply_frame("T", acquire.request_id))
                    elif queue:
                        self._grant(key)
                    return

    def _grant(self, key: bytes) -> None:
        acquire = self._queues[key][0]
        acquire.peer.write(reply_frame("A", acquire.request_id, acquire.token))


@contextlib.contextmanager
def serve_locks() -> Iterator[LockServer]:
    """Run a server for a test. At its end, no client may hold a lock."""
    server, started, stopped = LockServer(), threading.Event(), threading.Event()
    thread = threading.Thread(target=lambda: asyncio.run(server.run(started, stopped)))
    thread.start()
    try:
        assert started.wait(PATIENCE)
        yield server
        server.expect_free()
    finally:
        stopped.set()
        thread.join()


def works(broker: Broker) -> None:
    """Check that another thread can use the broker."""
    done = threading.Event()

    def work() -> None:
        broker.acquire("other", wait=5, lease=30).release()
        done.set()

    threading.Thread(target=work, daemon=True).start()
    assert done.wait(PATIENCE)
