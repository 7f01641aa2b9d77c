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
           WHERE id = ? AND fence = ? AND (buyer IS NULL OR payment = ?)"""


def sell(seat, buyer):
    """Claim the seat, take the payment, and record the sale, while other buyers wait."""
    with locks.acquire(f"seat-{seat}", **TIMES) as lock:
        if not update(CLAIM, lock.token, seat, lock.token):
            owner, _ = look(seat, lock.token)
            return owner == buyer  # True if this buyer is retrying a sale that went through.
        payment = authorise(seat)  # This is slow, so it runs outside any transaction.
        if not update(SALE, buyer, payment, NAME, seat, lock.token, payment):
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


def buyer_of(seat):
    """Read who has bought a seat, if anyone. If you add replicas, this must ask the primary."""
    with transaction() as execute:
        return execute("SELECT buyer FROM seats WHERE id = ?", seat).fetchone()[0]


def authorise(seat):
    """Reserve the money at the bank. The worker collects it later, or returns it."""
    order = {"shop": NAME, "seat": seat}
    _, answer = web.call(f"{BANK}/authorise", order, timeout=BANK_TIMEOUT)
    return answer["payment"]


def buy(seat, buyer):
    """Sell a seat, and return an HTTP status. After any 5xx, the buyer should retry."""
    seat = int(seat)  # Otherwise 17.0 would lock "seat-17.0".
    if not 1 <= seat <= SEAT_COUNT:
        return 404, {"error": "There is no such seat."}
    try:
        if sell(seat, buyer):
            return 200, {"seat": seat}
        return 410, {"error": f"Seat {seat} is taken."}
    except OvertakenError:
        # The seat may still be free, or even belong to this buyer. The worker refunds the payment.
        return 503, {"error": "That took too long. Trying again…", "overtaken": True}
    except ticketing.IndeterminateError:
        # We can't tell whether the server granted the lock. The sale hasn't started, so there is
        # nothing to undo. At worst, the seat stays locked until the lease expires.
        return 503, {"error": "We lost your place in the queue. Trying again…"}
    except ticketing.TimeoutError, ticketing.InsufficientLeaseError:
        return 503, {"error": "There are other buyers ahead of you. Trying again…"}
    except ticketing.LeaseEndedError:
        # If the database accepted the sale, it is valid although the lease has ended.
        if buyer_of(seat) == buyer:
            return 200, {"seat": seat}
        return 503, {"error": "That took too long. Trying again…"}
    except (ticketing.TicketingError, OSError) as error:
        # After an OSError, bank or database did not answer. The worker settles an open payment.
        if isinstance(error, ticketing.TicketingError) and not error.retryable:
            raise
        return 503, {"error": "The shop is temporarily unavailable. Trying again…"}


def verdict(seat, token):
    """Return the payment that bought a seat. The worker asks, with the token of its lock."""
    token = int(token)
    # Without the claim, a late shop could sell the seat after its payment was refunded.
    update(CLAIM, token, seat, token)
    try:
        buyer, payment = look(seat, token)
    except OvertakenError:
        return 409, {"error": "a newer holder has this lock"}
    if buyer is not None and not payment:
        return 409, {"error": "the seat was sold without a payment id"}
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
