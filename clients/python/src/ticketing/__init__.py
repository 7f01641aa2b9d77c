"""Client for the Ticketing lock server: fair distributed locks with leases and fencing tokens.

    with Broker.from_env() as broker:
        with broker.acquire("order-1234", wait=5, lease=30) as ticket:
            save(order, fence=ticket.token)

With asyncio, use AsyncBroker instead. All times are in seconds.

acquire() raises TimeoutError if the lock isn't granted in time. If the lease ends during the
work, the inner block raises LeaseEndedError when it ends. Both derive from TicketingError, whose
retryable attribute says whether you can repeat the acquire that failed. Don't start the work after
a failed acquire, and keep the work outside your retry loop.
"""

from ._adapting import key_for_name
from ._api.aio import AsyncBroker, AsyncTicket
from ._api.blocking import Broker, Cancellation, Ticket
from ._config.settings import Domain
from ._errors import (
    BusyError,
    CancelledError,
    ClientCapacityError,
    ClosedError,
    HoldRefusedError,
    IndeterminateError,
    InsufficientLeaseError,
    InvalidInputError,
    LeaseEndedError,
    NoLeaderError,
    NotConnectedError,
    RejectedError,
    RejectionCode,
    ReleaseUnconfirmedError,
    TicketingError,
    TimeoutError,
    UnauthorizedError,
)
from ._imports import resolve_lazy_imports as _resolve_lazy_imports
from ._listener import Listener

__all__ = [
    "AsyncBroker",
    "AsyncTicket",
    "Broker",
    "BusyError",
    "Cancellation",
    "CancelledError",
    "ClientCapacityError",
    "ClosedError",
    "Domain",
    "HoldRefusedError",
    "IndeterminateError",
    "InsufficientLeaseError",
    "InvalidInputError",
    "LeaseEndedError",
    "Listener",
    "NoLeaderError",
    "NotConnectedError",
    "RejectedError",
    "RejectionCode",
    "ReleaseUnconfirmedError",
    "Ticket",
    "TicketingError",
    "TimeoutError",
    "UnauthorizedError",
    "key_for_name",
]

_resolve_lazy_imports(__name__)
