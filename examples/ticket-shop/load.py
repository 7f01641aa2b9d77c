"""Lets 200 buyers compete for 100 seats while accidents happen, and counts the result."""

import collections
import random
import threading
import time

import web

BUYER_COUNT = 200
CHOICE_COUNT = 30  # All buyers want one of the first free seats.
SETTLE_SECONDS_MAX = 60
HESITATION_SECONDS_MAX = 40  # Without a rush, about five buyers come per second.


class Buyer(threading.Thread):
    """Tries one seat after another until it has one, or all are sold."""

    def __init__(self, number, shops, rush):
        super().__init__(name=f"buyer {number}", daemon=True)
        self.shops = shops
        self.rush = rush
        self.shop = shops[number % len(shops)]
        self.seat = None
        self.answers = collections.Counter()  # HTTP statuses, "cut off" and "overtaken"

    def run(self):
        while free := self.free_seats():
            seat = random.choice(free[:CHOICE_COUNT])
            status, _ = self.ask("/buy", {"seat": seat, "buyer": self.name})
            if status == 200:
                self.seat = seat
                return

    def free_seats(self):
        """Look at the hall: at once in a rush, otherwise after a while."""
        self.rush.wait(random.uniform(0, HESITATION_SECONDS_MAX))
        return [seat["id"] for seat in self.ask("/seats")[1] if not seat["sold"]]

    def ask(self, path, body=None):
        """Retry until the answer is final. A repeated order buys its seat only once."""
        while True:
            try:
                status, answer = web.call(self.shop + path, body)
            except OSError as error:
                if not isinstance(error.__context__, ConnectionRefusedError):
                    self.answers["cut off"] += 1
                self.shop = random.choice(self.shops)
                continue
            self.answers[status] += 1
            if status < 500:
                return status, answer
            self.answers["overtaken"] += "overtaken" in answer
            time.sleep(1)  # As the header Retry-After says.


def sell_out(shops, accidents, sold_count):
    """Run the buyers until all seats are sold. `accidents` are those of accidents.plan."""
    begin = time.monotonic()
    rush = threading.Event()
    rush.set()
    buyers = [Buyer(number, shops, rush) for number in range(BUYER_COUNT)]
    print(f"{BUYER_COUNT} buyers want {len(hall(shops))} seats.", flush=True)
    # The first accidents happen before all buyers are there.
    doors = threading.Thread(target=lambda: [buyer.start() for buyer in buyers], daemon=True)
    doors.start()
    for count, text, happen in accidents:
        while (sold := sold_count()) < count:
            time.sleep(0.02)
        # An accident may need a quiet moment, and seats have to be left by then.
        rush.clear()
        happen()
        rush.set()
        print(f"{sold:5} seats sold after {time.monotonic() - begin:4.1f} s: {text}", flush=True)
    doors.join()
    for buyer in buyers:
        buyer.join()
    return buyers


def hall(shops):
    """Return all seats. The first shop has no accidents, so it always answers."""
    return web.call(f"{shops[0]}/seats")[1]


def settled(bank):
    """Wait until no payment is open, and count the payments by state."""
    deadline = time.monotonic() + SETTLE_SECONDS_MAX
    while True:
        payments = web.call(f"{bank}/payments")[1].values()
        states = collections.Counter(payment["state"] for payment in payments)
        if not states["open"] or time.monotonic() > deadline:
            return states
        time.sleep(0.1)


def report(buyers, seats, payments):
    """Print the result. Return whether each seat was sold once and paid for once.

    `payments` is None if no worker settled them.
    """
    owners = collections.Counter(buyer.seat for buyer in buyers if buyer.seat)
    answers = sum((buyer.answers for buyer in buyers), collections.Counter())
    facts = [
        (sum(seat["sold"] for seat in seats), "seats are sold", len(seats)),
        (sum(count > 1 for count in owners.values()), "seats are sold more than once", 0),
        (owners.total(), "buyers have a ticket", len(seats)),
        (answers[500], "requests failed", 0),
    ]
    if payments is None:
        facts.append((answers["overtaken"], "payments did not buy a seat", 0))
    else:
        facts += [
            (payments["collected"], "payments were collected", len(seats)),
            (payments["open"], "payments are still open", 0),
            (payments["cancelled"], "payments were refunded", None),
            (answers["cut off"], "requests were cut off by the killed shop", None),
            (answers["overtaken"], "late sales by the frozen shop were refused", None),
        ]
    print()
    for count, text, expected in facts:
        is_wrong = expected is not None and count != expected
        print(f"{count:5} {text}{f'   WRONG: must be {expected}' if is_wrong else ''}")
    return all(expected in (None, count) for count, _, expected in facts)
