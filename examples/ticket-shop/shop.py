"""The web service that sells the seats. Any number of instances may run at the same time."""

import os
import pathlib

import ticketing

import web
from database import SEAT_COUNT, transaction, update

BANK = os.environ["SHOP_BANK"]
NAME = os.environ["SHOP_NAME"]
PAGE = pathlib.Path(__file__).with_name("page.html").read_text()

# Seconds. A buyer queues for at most 3. The sale takes at most 3, including 2 at the bank.
# The lease covers the sale, and up to 2 seconds of the queue.
TIMES = {"wait": 3, "budget": 3, "lease": 6}
BANK_TIMEOUT = 2

locks = ticketing.Broker.from_env()  # TICKETING_URL names one server, or a cluster.


class OvertakenError(Exception):
    """The lease has ended, and a newer holder has left its token."""


CLAIM = "UPDATE seats SET fence = ? WHERE id = ? AND buyer IS NULL AND fence <= ?"
SALE = """UPDATE seats SET buyer = ?, payment = ?, shop = ?
           WHERE id = ? AND fence = ? AND (buyer IS NULL OR buyer = ?)"""


def sell(seat, buyer):
    """Claim, take the money, write. No other buyer pays for this seat meanwhile."""
    with locks.acquire(f"seat-{seat}", **TIMES) as lock:
        if not update(CLAIM, lock.token, seat, lock.token):
            owner, _ = look(seat, lock.token)
            return owner == buyer  # True if the first answer got lost and the buyer asks again.
        payment = authorise(seat)  # Slow, so no transaction is open meanwhile.
        if not update(SALE, buyer, payment, NAME, seat, lock.token, buyer):
            raise OvertakenError
        return True


def look(seat, token):
    """Read who has a seat, and by which payment. Fail if a higher fencing token is there."""
    with transaction() as execute:
        query = "SELECT buyer, payment, fence > ? FROM seats WHERE id = ?"
        buyer, payment, is_overtaken = execute(query, token, seat).fetchone()
    if is_overtaken:
        raise OvertakenError
    return buyer, payment


def authorise(seat):
    """Reserve the money at the bank. The worker collects it later, or returns it."""
    order = {"shop": NAME, "seat": seat}
    _, answer = web.call(f"{BANK}/authorise", order, timeout=BANK_TIMEOUT)
    return answer["payment"]


def buy(seat, buyer):
    """Sell a seat, and return an HTTP status. After 503 the buyer asks again."""
    seat = int(seat)  # Otherwise 17.0 would lock "seat-17.0".
    if not 1 <= seat <= SEAT_COUNT:
        return 404, {"error": "There is no such seat."}
    try:
        if sell(seat, buyer):
            return 200, {"seat": seat}
        return 410, {"error": f"Seat {seat} is taken."}
    except OvertakenError:
        return 409, {"error": f"This took too long: seat {seat} is taken. Your money comes back."}
    except ticketing.IndeterminateError:
        # The server may have granted the lock, and is away since. Nothing was done, so there is
        # nothing to undo. At worst the seat stays locked until the lease ends.
        return 503, {"error": "We lost your place in the queue. We ask again …"}
    except (ticketing.TimeoutError, ticketing.InsufficientLeaseError):
        return 503, {"error": "Others are before you. We ask again …"}
    except ticketing.LeaseEndedError:
        # The database has checked the token, so a sale that was written counts. Asking again tells.
        return 503, {"error": "This took too long. We ask again …"}
    except (ticketing.TicketingError, OSError) as error:
        # After an OSError, bank or database did not answer. The worker settles an open payment.
        if isinstance(error, ticketing.TicketingError) and not error.retryable:
            raise
        return 503, {"error": "We cannot sell at the moment. We ask again …"}


def verdict(seat, token):
    """Return the payment that bought a seat. The worker asks, with the token of its lock."""
    token = int(token)
    # Without the claim, a late shop could sell the seat after its payment was given back.
    update(CLAIM, token, seat, token)
    try:
        _, payment = look(seat, token)
    except OvertakenError:
        return 409, {"error": "a newer holder has this lock"}
    return 200, {"payment": payment}


def seats():
    """List all seats. Tokens are strings: JavaScript numbers are exact only up to 2^53."""
    with transaction() as execute:
        rows = execute("SELECT id, buyer, shop, fence FROM seats ORDER BY id").fetchall()
    return 200, [
        {"id": seat, "sold": buyer is not None, "shop": shop, "token": str(fence)}
        for seat, buyer, shop, fence in rows
    ]


ROUTES = {
    "GET /": lambda: (200, PAGE),
    "GET /seats": seats,
    "POST /buy": buy,
    "POST /verdict": verdict,
}

if __name__ == "__main__":
    with locks:
        web.serve(ROUTES)
