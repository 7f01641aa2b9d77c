"""The accidents that happen during the sale."""

import time

import database
import server
import web


def plan(processes, program, bank, has_cluster):
    """Yield each accident: the number of seats sold before it, its description, its function."""
    yield 10, "shop 2 is killed", lambda: processes.kill("shop 2")
    if has_cluster:
        leader = server.leader(processes, program)
        text = f"the leader of the lock servers ({leader}) is killed"
        yield 20, text, lambda: processes.kill(leader)
    yield 30, "shop 3 is frozen", lambda: freeze(processes, "shop 3", bank)
    yield 100, "shop 3 resumes", lambda: processes.thaw("shop 3")


def sold_count():
    """Count the sold seats. The shops are too busy to answer in time for an accident."""
    with database.transaction() as execute:
        return execute("SELECT count(buyer) FROM seats").fetchone()[0]


def freeze(processes, shop, bank):
    """Freeze a shop while a buyer pays, but not while it writes, which would block the others."""
    processes.freeze(shop)
    while not (database.is_writable() and is_selling(shop, bank)):
        processes.thaw(shop)
        time.sleep(0.01)
        processes.freeze(shop)


def is_selling(shop, bank):
    """Return whether the shop has the money for a free seat. True if none is free any more."""
    with database.transaction() as execute:
        free = {seat for (seat,) in execute("SELECT id FROM seats WHERE buyer IS NULL").fetchall()}
    payments = web.call(f"{bank}/payments")[1].values()
    return not free or any(
        payment["shop"] == shop and payment["state"] == "open" and payment["seat"] in free
        for payment in payments
    )
