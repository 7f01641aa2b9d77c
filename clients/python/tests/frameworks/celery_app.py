"""Tasks for Celery. The broker is made once, before the pool forks."""

import os

from celery import Celery
from celery.exceptions import SoftTimeLimitExceeded
from celery_queue import QUEUE

from ticketing import Broker

app = Celery(**QUEUE)
broker = Broker(os.environ["LOCK_SERVER"])


@app.task(soft_time_limit=1)
def work(key: str) -> str:
    """Return whether the lock on this key was granted within the time limit."""
    try:
        with broker.acquire(key, wait=60, lease=30):
            return "done"
    except SoftTimeLimitExceeded:
        return "too late"
