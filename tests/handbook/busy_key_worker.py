"""Prints a port, and serves the handler of busy-key.md there.

After SIGUSR1, the process freezes in its next sale, between the claim and the write.
With the argument `patient`, its wait and its timeouts outlast any test.
"""

import signal
import socket
import sys

import sale
import uvicorn
from servers import PATIENCE_SECONDS

choose_seats = sale.choose_seats


async def freeze_once(free: list[int], count: int) -> list[int]:
    sale.choose_seats = choose_seats
    signal.raise_signal(signal.SIGSTOP)
    return await choose_seats(free, count)


signal.signal(signal.SIGUSR1, lambda *_: setattr(sale, "choose_seats", freeze_once))
if sys.argv[1] == "patient":
    sale.WAIT_SECONDS = sale.WORK_SECONDS = sale.ANSWER_SECONDS = PATIENCE_SECONDS
with socket.create_server(("127.0.0.1", 0)) as listener:
    print(listener.getsockname()[1], flush=True)
    uvicorn.Server(uvicorn.Config(sale.app, log_level="warning")).run([listener])
