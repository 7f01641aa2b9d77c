"""The ticket shop never sells a seat whose payment its worker has given back.

The shop's load cannot show that, because other buyers claim the seats of a late shop too.
Run it under `ticketing-server dev`.
"""

import os
import sys
import tempfile

from recipes import REPOSITORY

SEAT = 17
# Only a test that fails waits this long.
PATIENCE_SECONDS = 120


def check(shop):
    def verdict():
        # Tokens rise across keys, so the test need not wait for the shop's lease to end.
        with shop.locks.acquire("worker", **shop.TIMES) as lock:
            return shop.verdict(SEAT, str(lock.token))

    def authorise_too_slowly(seat):
        assert verdict() == (200, {"payment": None})
        return "given back"

    shop.TIMES = {"wait": PATIENCE_SECONDS, "lease": PATIENCE_SECONDS}
    shop.authorise = authorise_too_slowly
    assert shop.buy(SEAT, "a")[0] == 503, "the seat is still free, so the buyer must retry"
    shop.authorise = lambda seat: "collected"
    assert shop.buy(SEAT, "a")[0] == 200
    assert verdict() == (200, {"payment": "collected"})
    shop.update("UPDATE seats SET payment = NULL")
    assert verdict()[0] == 409, "a sale without a payment id would be refunded"


with tempfile.TemporaryDirectory() as directory:
    os.environ.update(SHOP_DATABASE=f"{directory}/shop.sqlite", SHOP_BANK="", SHOP_NAME="shop")
    sys.path.append(str(REPOSITORY / "examples" / "ticket-shop"))
    import database
    import shop

    database.create()
    with shop.locks:
        check(shop)
print("the shop does not sell a seat after its refund")
