"""Simulates a payment provider, which is slow and not part of the database."""

import random
import time
import uuid

import web

payments = {}  # id -> {"shop": "shop 1", "seat": 17, "state": "open"}


def authorise(shop, seat):
    """Reserve a buyer's money."""
    time.sleep(random.uniform(0.1, 0.3))
    payment = str(uuid.uuid4())
    payments[payment] = {"shop": shop, "seat": seat, "state": "open"}
    time.sleep(random.uniform(0.1, 0.3))
    return 200, {"payment": payment}


def settle(payment, state):
    """Take the money ("collected") or return it ("cancelled"). Repeating a call is harmless."""
    payments[payment]["state"] = state
    return 200, {}


if __name__ == "__main__":
    web.serve(
        {
            "POST /authorise": authorise,
            "POST /settle": settle,
            "GET /payments": lambda: (200, dict(payments)),
        }
    )
