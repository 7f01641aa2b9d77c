"""Takes locks with redis-py: peer.py python|python-blocking PORT [CA_FILE].

The contract is conformance/DRIVER.md.
"""

import asyncio
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from time import perf_counter_ns

import redis
import redis.asyncio

RETRY_PAUSE_SECONDS = 0.001

# A caller's key and number of pairs.
Share = tuple[str, int]


def commands() -> Iterator[tuple[list[Share], list[int] | None]]:
    """Yield the shares of each command and a list for its waits, and then print its outcome."""
    for line in sys.stdin:
        _, tag, callers, count, keys = line.split()
        waits: list[int] | None = [] if keys == "shared" else None
        shares = [
            (f"bench{index if waits is None else 0}", len(range(index, int(count), int(callers))))
            for index in range(int(callers))
        ]
        began = perf_counter_ns()
        yield shares, waits
        times = f"nanoseconds={perf_counter_ns() - began} waits={','.join(map(str, waits or []))}"
        sys.stdout.write(f"{tag} {times}\n")
        sys.stdout.flush()


def serve_blocking(port: int, ca_file: str | None) -> None:
    """Run each caller in a thread."""
    client = redis.Redis("127.0.0.1", port, ssl=bool(ca_file), ssl_ca_certs=ca_file)

    def caller(key: str, count: int, waits: list[int] | None) -> None:
        lock = client.lock(key, timeout=30, sleep=RETRY_PAUSE_SECONDS)
        for _ in range(count):
            asked = perf_counter_ns()
            with lock:
                if waits is not None:
                    waits.append(perf_counter_ns() - asked)

    for shares, waits in commands():
        with ThreadPoolExecutor(len(shares)) as threads:
            for future in [threads.submit(caller, *share, waits) for share in shares]:
                future.result()


async def serve_async(port: int, ca_file: str | None) -> None:
    """Run each caller in a task."""

    async def caller(key: str, count: int, waits: list[int] | None) -> None:
        lock = client.lock(key, timeout=30, sleep=RETRY_PAUSE_SECONDS)
        for _ in range(count):
            asked = perf_counter_ns()
            async with lock:
                if waits is not None:
                    waits.append(perf_counter_ns() - asked)

    async with redis.asyncio.Redis(
        host="127.0.0.1", port=port, ssl=bool(ca_file), ssl_ca_certs=ca_file
    ) as client:
        for shares, waits in commands():
            await asyncio.gather(*(caller(*share, waits) for share in shares))


server = int(sys.argv[2]), next(iter(sys.argv[3:]), None)
if sys.argv[1] == "python-blocking":
    serve_blocking(*server)
else:
    asyncio.run(serve_async(*server))
