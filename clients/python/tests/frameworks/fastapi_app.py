"""An application for FastAPI."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator

from fastapi import FastAPI

from ticketing import AsyncBroker


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    """Open a broker for the whole life of the application."""
    async with AsyncBroker(os.environ["LOCK_SERVER"]) as app.state.broker:
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def work() -> str:
    """Return the event loop's package."""
    async with app.state.broker.acquire("order", wait=5, lease=30):
        return type(asyncio.get_running_loop()).__module__
