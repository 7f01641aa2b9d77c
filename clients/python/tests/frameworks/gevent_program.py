"""A program for gevent. Greenlets share two brokers."""

import os

import gevent

from ticketing import Broker


def work(broker: Broker) -> None:
    """Let the other greenlets run while the lock is held."""
    with broker.acquire("order", wait=5, lease=30):
        gevent.sleep(0.001)


with Broker(os.environ["LOCK_SERVER"]) as one, Broker(os.environ["LOCK_SERVER"]) as another:
    gevent.joinall([gevent.spawn(work, broker) for broker in (one, another) * 10], raise_error=True)
