"""An application for FastAPI. The README shows its handler buy()."""

import asyncio
import contextlib
import os
import threading
from collections.abc import AsyncIterator, Iterator
from typing import Annotated

from fastapi import Depends, FastAPI
from fastapi.responses import StreamingResponse
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session

from ticketing import AsyncBroker, Broker


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    """Open a broker for the whole life of the application."""
    async with AsyncBroker(os.environ["LOCK_SERVER"]) as app.state.broker:
        yield


app = FastAPI(lifespan=lifespan)
broker = Broker(os.environ["LOCK_SERVER"])
both_buyers = threading.Barrier(2)
database = create_engine("sqlite:///shop.db")
with database.begin() as connection:
    connection.execute(text("CREATE TABLE sales (seat, fence)"))


def open_session() -> Iterator[Session]:
    """Commit on exit, but only once the other buyer's handler has ended too."""
    with Session(database) as session:
        yield session
        both_buyers.wait()
        session.commit()


def sell(session: Session, seat: int, token: int) -> bool:
    if session.scalar(text(f"SELECT count(*) FROM sales WHERE seat = {seat}")):
        return False
    session.execute(text(f"INSERT INTO sales VALUES ({seat}, {token})"))
    return True


@app.post("/seats/{seat}")
def buy(seat: int, session: Annotated[Session, Depends(open_session)]) -> bool:
    with broker.acquire(f"seat-{seat}", wait=5, lease=30) as ticket:
        is_sold = sell(session, seat, ticket.token)
        session.commit()
    return is_sold


@app.get("/stream")
async def stream() -> StreamingResponse:
    """Repeat the name of the event loop's package until the browser disconnects."""

    async def lines() -> AsyncIterator[str]:
        async with app.state.broker.acquire("order", wait=5, lease=30):
            while True:
                yield f"{type(asyncio.get_running_loop()).__module__}\n"
                await asyncio.sleep(0.01)

    return StreamingResponse(lines())
