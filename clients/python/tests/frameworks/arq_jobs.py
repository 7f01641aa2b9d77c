"""A worker of arq that enqueues each of its jobs twice, by the function's name."""

import functools
import os
from typing import Any

from arq import func
from arq.connections import RedisSettings

from ticketing import AsyncBroker
from ticketing.jobs import current_ticket, run_once


@functools.cache
def broker() -> AsyncBroker:
    return AsyncBroker.from_env()


@run_once(broker, "decorated", hold_min=200)
async def decorated(_context: object) -> None:
    print(current_ticket().key)


async def rebound(_context: object) -> None:
    print(current_ticket().key)


rebound = run_once(broker, "rebound", hold_min=200)(rebound)


async def enqueue(context: dict[str, Any]) -> None:
    for name in ("decorated", "rebound") * 2:
        await context["redis"].enqueue_job(name)


async def close(_context: object) -> None:
    await broker().close()


class Settings:
    functions = (decorated, func(rebound, name="rebound"))
    redis_settings = RedisSettings(unix_socket_path=os.environ["REDIS_SOCKET"], conn_timeout=20)
    on_startup = enqueue
    on_shutdown = close
