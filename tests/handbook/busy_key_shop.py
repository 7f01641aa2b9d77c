"""Runs the sale of busy-key.md, which .ci/checks/busy-key.sh has copied to sale.py and sale.sql."""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from uuid import UUID, uuid4

import psycopg
import sale
from databases import postgresql
from servers import PATIENCE_SECONDS, eventually, temporary_processes
from ticketing import Broker
from ticketing.testing import DevServer

THREAD_COUNT_MAX = 500


class Answer(NamedTuple):
    status: int
    body: Any


@dataclass
class Worker:
    process: subprocess.Popen[str]
    port: int

    def buy(self, show: int, order: UUID, count: int = 1) -> Answer:
        """Make one attempt."""
        return self.request("PUT", f"/shows/{show}/orders/{order}?count={count}")

    def request(self, method: str, path: str) -> Answer:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_SECONDS)
        with contextlib.closing(connection):
            connection.request(method, path)
            response = connection.getresponse()
            if response.status == 500:
                return Answer(500, response.read())
            body = json.load(response)
            return Answer(response.status, body if response.status == 200 else body["detail"])

    def insist(self, show: int, order: UUID, count: int = 1) -> Answer:
        """Repeat an order until its answer is final."""
        return self.final_answer("PUT", f"/shows/{show}/orders/{order}?count={count}")

    def cancel(self, show: int, order: UUID) -> Answer:
        return self.final_answer("DELETE", f"/shows/{show}/orders/{order}")

    def final_answer(self, method: str, path: str) -> Answer:
        def attempt() -> Answer:
            answer = self.request(method, path)
            assert answer.status not in (503, 504), answer
            return answer

        return Answer(*eventually(attempt))

    @contextlib.contextmanager
    def freezing(self) -> Iterator[None]:
        """Freeze the worker's next holder. The end of the block waits for that."""

        def check_frozen() -> None:
            assert os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WNOHANG)

        self.process.send_signal(signal.SIGUSR1)
        yield
        eventually(check_frozen)

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)


@dataclass
class Shop:
    workers: list[Worker]
    database_url: str
    database: psycopg.Connection[Any]
    lock_url: str
    broker: Broker
    threads: ThreadPoolExecutor
    seats: list[list[int]] = field(default_factory=list)

    def add_show(self, seat_count: int) -> int:
        show = len(self.seats)
        self.seats.append(list(range(seat_count)))
        self.database.execute("INSERT INTO stock VALUES (%s, %s)", (show, self.seats[show]))
        return show

    def audit(self, show: int) -> dict[UUID, list[int]]:
        """Check that each seat is either free or in one order, and return the orders."""
        rows = self.database.execute(
            "SELECT id, seats FROM orders WHERE show = %s AND NOT cancelled"
            " UNION ALL SELECT NULL, free FROM stock WHERE show = %s",
            (show, show),
        ).fetchall()
        found = sorted(seat for _, seats in rows for seat in seats)
        assert found == self.seats[show], f"seats were lost or duplicated: {rows}"
        assert len(dict(rows)) == len(rows), f"an order id bought twice: {rows}"
        return {order: seats for order, seats in rows if order}


@contextlib.contextmanager
def open_shop(kinds: list[str]) -> Iterator[Shop]:
    """Start PostgreSQL, a lock server, and a worker of each kind: `plain` or `patient`."""
    program = pathlib.Path(__file__).with_name("busy_key_worker.py")
    with (
        ThreadPoolExecutor(THREAD_COUNT_MAX) as threads,
        postgresql() as url,
        psycopg.connect(url, autocommit=True) as database,
        DevServer() as server,
        temporary_processes() as processes,
    ):
        database.execute(pathlib.Path(sale.__file__).with_suffix(".sql").read_bytes())
        shop = Shop([], url, database, server.url, server.broker(), threads)
        for number, kind in enumerate(kinds):
            name = f"worker-{number}"
            urls = {"DATABASE_URL": f"{url}&application_name={name}", "TICKETING_URL": server.url}
            port = processes.start(name, sys.executable, program, kind, **urls)
            shop.workers.append(Worker(processes.running[name], int(port)))
        for worker in shop.workers:
            assert worker.insist(shop.add_show(1), uuid4()) == (200, [0])
        yield shop
