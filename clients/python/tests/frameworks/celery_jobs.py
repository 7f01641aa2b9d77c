"""Tasks for Celery that run once among its workers. The queues are in the working directory."""

import contextlib
import functools
import threading
import time
from pathlib import Path
from typing import Any

from celery import Celery
from celery.signals import task_prerun
from celery_queue import QUEUE

from ticketing import Broker
from ticketing.jobs import current_ticket, run_once

LEASE_SECONDS = 3

app = Celery(**QUEUE)


@functools.cache
def broker() -> Broker:
    """Return the broker of this process. Celery forks before the first task."""
    return Broker.from_env()


@app.task
@run_once(broker, "short", hold_min=200)
def short(number: int) -> int:
    """Return the argument."""
    return number


@app.task(bind=True)
@run_once(broker, "long", hold_min=0, lease=LEASE_SECONDS, hold_max=600)
def long(_task: object) -> None:
    """Write the token into a file, and work until the lock is lost."""
    lost = threading.Event()
    current_ticket().on_lease_end(lost.set)
    Path("token.new").write_text(str(current_ticket().token))
    Path("token.new").rename("token")
    if not lost.wait(120):
        raise RuntimeError("the job was not told")


@app.task(bind=True, autoretry_for=(ConnectionError,), default_retry_delay=0)
@run_once(broker, "flaky", hold_min=200)
def flaky(task: Any) -> int:
    """Succeed in the third try."""
    if task.request.retries < 2:
        raise ConnectionError
    return int(task.request.retries)


@app.task(bind=True)
@run_once(broker, "moving", hold_min=200)
def moving(task: Any) -> str:
    """Retry on the worker c, and keep the lock until that retry has begun."""
    if task.request.retries:
        return str(task.request.hostname)
    retry = task.retry(countdown=0, queue="c", throw=False)
    while not Path("retry of moving").exists():
        time.sleep(0.02)
    raise retry


@run_once(broker, "charge", hold_min=200)
def charge(worker: str) -> None:
    """Note the run in a file, and fail on the worker a."""
    with Path("charges").open("a") as charges:
        print(worker, file=charges)
    if worker == "celery@a":
        raise ConnectionError


@app.task(bind=True)
def touring(task: Any, queues: str) -> None:
    """Call a job, and then retry in each of the queues, as if a later step had failed."""
    with contextlib.suppress(ConnectionError):
        charge(task.request.hostname)
    if queues:
        raise task.retry([queues[1:]], countdown=0, queue=queues[0])


@task_prerun.connect
def _note_retry(task: Any, **_: object) -> None:
    if task.request.retries and task.name == moving.name:
        Path("retry of moving").touch()
