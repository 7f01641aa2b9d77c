"""The settings of a Celery whose queue and results are in the working directory."""

import fcntl
from collections.abc import Callable
from pathlib import Path

from celery.backends.filesystem import FilesystemBackend
from kombu.transport.filesystem import Channel

QUEUE = {
    "broker": "filesystem://",
    "backend": "file://.",
    "broker_transport_options": {
        "data_folder_in": ".",
        "data_folder_out": ".",
        "control_folder": ".",
        "polling_interval": 0.1,
    },
}


def _in_turn(method: Callable[..., object]) -> Callable[..., object]:
    def locked(*arguments: object, **options: object) -> object:
        with Path("turn").open("a") as turn:
            fcntl.lockf(turn, fcntl.LOCK_EX)
            return method(*arguments, **options)

    return locked


# Otherwise a worker can read the file of a message before it is written, and then exits.
Channel._put, Channel._get = _in_turn(Channel._put), _in_turn(Channel._get)  # type: ignore[method-assign]
# Celery reads a task's state and then writes it, so one worker's RETRY could replace the SUCCESS of
# the retry on another worker.
FilesystemBackend._store_result = _in_turn(FilesystemBackend._store_result)
