"""The ticket shop never sells a seat whose payment its worker has given back, and tells a buyer
of a sale that has outlasted its lease.

The shop's load cannot show that, because other buyers claim the seats of a late shop too.
Run it under `ticketing-server dev`.
"""

import os
import sys
import tempfile
from unittest import mock

from recipes import REPOSITORY

SEAT = 17
# Only a test that fails waits this long.
PATIENCE_SECONDS = 120
PATIENT_TIMES = {"wait": PATIENCE_SECONDS, "lease": PATIENCE_SECONDS}
SHORT_LEASE_SECONDS = 2


def check_refunds(shop):
    def verdict():
        # Tokens rise across keys, so the test need not wait for the shop's lease to end.
        with shop.locks.acquire("worker", **shop.TIMES) as lock:
            return shop.verdict(SEAT, str(lock.token))

    def authorise_too_slowly(seat):
        assert verdict() == (200, {"payment": None})
        return "given back"

    shop.TIMES = PATIENT_TIMES
    shop.authorise = authorise_too_slowly
    assert shop.buy(SEAT, "a")[0] == 503, "the seat is still free, so the buyer must retry"
    shop.authorise = lambda seat: "collected"
    assert shop.buy(SEAT, "a")[0] == 200
    assert verdict() == (200, {"payment": "collected"})
    shop.update("UPDATE seats SET payment = NULL")
    assert verdict()[0] == 409, "a sale without a payment id would be refunded"


def check_overruns(shop):
    def buy_slowly(seat, step, meanwhile=lambda: None):
        """Buy a seat as "a", and lose the lock before the shop's function `step`."""

        def outlast_lease(*arguments):
            setattr(shop, step, original)
            shop.TIMES = PATIENT_TIMES
            shop.locks.acquire(f"seat-{seat}", **PATIENT_TIMES).release()
            meanwhile()
            return original(*arguments)

        original = getattr(shop, step)
        setattr(shop, step, outlast_lease)
        shop.TIMES = PATIENT_TIMES | {"lease": SHORT_LEASE_SECONDS}
        return shop.buy(seat, "a")

    shop.authorise = mock.Mock(return_value="payment")
    assert buy_slowly(1, "authorise") == (200, {"seat": 1}), "the buyer is not told of the sale"
    shop.authorise.assert_called_once()

    assert buy_slowly(2, "authorise", lambda: shop.buy(2, "rival"))[0] == 503
    # This time the block has no error of its own, so it raises LeaseEndedError.
    assert buy_slowly(2, "look")[0] == 503, "the buyer is told of a rival's sale"
    assert shop.buy(2, "a")[0] == 410


with tempfile.TemporaryDirectory() as directory:
    os.environ.update(SHOP_DATABASE=f"{directory}/shop.sqlite", SHOP_BANK="", SHOP_NAME="shop")
    sys.path.append(str(REPOSITORY / "examples" / "ticket-shop"))
    import database
    import shop

    database.create()
    with shop.locks:
        check_refunds(shop)
        print("the shop does not sell a seat after its refund")
        check_overruns(shop)
        print("the shop reports a sale that outlasts its lease")
