"""Measures the handler of docs/src/busy-key.md. Run it with .ci/checks/busy-key.sh --benchmark.

It fails if a seat or an order id sells twice, but never because of a time.
"""

import random
from http.client import HTTPException
from itertools import pairwise
from statistics import median
from time import monotonic, sleep
from typing import NamedTuple
from uuid import UUID, uuid4

import sale
from busy_key_shop import Answer, Shop, Worker, open_shop

SEED = 1
SEAT_COUNT = 1000
BUYER_LEAVES_SECONDS = 5
PHASE_SECONDS = 20
FAULT_AFTER_SECONDS = 3
# Long enough to show a second lost lease.
FREEZE_SECONDS = 3 * sale.LEASE_SECONDS
OVERLOAD_FACTOR = 3
OTHER_BUYERS_PER_SECOND = 3
REPEATED_SHARE = 0.1


class Attempt(NamedTuple):
    order: UUID
    answer: Answer | None
    seconds: float
    ended: float


def attempt(worker: Worker, show: int, order: UUID, due: float) -> Attempt:
    """Buy once. The time counts from `due`, so a late generator hides no delay."""
    try:
        answer = worker.buy(show, order)
    except OSError, HTTPException:
        answer = None
    return Attempt(order, answer, monotonic() - due, monotonic())


def answered(attempts: list[Attempt], status: int) -> list[Attempt]:
    return [each for each in attempts if each.answer and each.answer.status == status]


def sale_times(attempts: list[Attempt]) -> list[float]:
    """Return when each order was first confirmed, in ascending order."""
    first: dict[UUID, float] = {}
    for each in sorted(answered(attempts, 200), key=lambda each: each.ended):
        first.setdefault(each.order, each.ended)
    return list(first.values())


def sales_per_second(attempts: list[Attempt]) -> float:
    times = sale_times(attempts)
    return (len(times) - 1) / (times[-1] - times[0])


def never_empty_queue(shop: Shop) -> float:
    """Return the sales per second when two buyers at each worker order without a pause."""
    show, end = shop.add_show(SEAT_COUNT), monotonic() + PHASE_SECONDS / 2

    def keep_buying(worker: Worker) -> list[Attempt]:
        attempts = []
        while monotonic() < end:
            attempts.append(attempt(worker, show, uuid4(), monotonic()))
        return attempts

    return sales_per_second(sum(shop.threads.map(keep_buying, shop.workers * 2), []))


def crowd(shop: Shop, show: int, per_second: float) -> list[Attempt]:
    """Send requests at random times to random workers, whatever the answers are."""
    chance = random.Random(SEED + show)
    start, order, futures = monotonic(), uuid4(), []
    count = round(per_second * PHASE_SECONDS)
    for due in sorted(start + chance.uniform(0, PHASE_SECONDS) for _ in range(count)):
        sleep(max(0, due - monotonic()))
        order = order if chance.random() < REPEATED_SHARE else uuid4()
        futures.append(shop.threads.submit(attempt, chance.choice(shop.workers), show, order, due))
    attempts = [future.result() for future in futures]
    sold = shop.audit(show)
    for each in answered(attempts, 200):
        assert each.answer == (200, sold[each.order]), each
    return attempts


def report(name: str, part: float, whole: float) -> None:
    print(f"{name:<58}{part / whole:6.3f}  ({part:.4g} / {whole:.4g})", flush=True)


def measure_overload(shop: Shop, pace: float) -> None:
    show, other_show = shop.add_show(SEAT_COUNT), shop.add_show(SEAT_COUNT)
    beside = shop.threads.submit(crowd, shop, other_show, OTHER_BUYERS_PER_SECOND)
    attempts, others = crowd(shop, show, OVERLOAD_FACTOR * pace), beside.result()
    # The machine's speed may drift, so the reference is measured on both sides of the crowd.
    pace = (pace + never_empty_queue(shop)) / 2
    heard = {each.order for each in answered(attempts, 200) if each.seconds < BUYER_LEAVES_SECONDS}
    slowest = max(each.seconds for each in attempts)
    refusal = median(each.seconds for each in answered(attempts, 503))
    report("requests per second / pace of a never-empty queue", len(attempts) / PHASE_SECONDS, pace)
    report("sales per second / that pace", sales_per_second(attempts), pace)
    report("orders confirmed before the buyer left / written", len(heard), len(shop.audit(show)))
    report("slowest answer / time until the buyer leaves", slowest, BUYER_LEAVES_SECONDS)
    report("median refusal / wait", refusal, sale.WAIT_SECONDS)
    report("requests for another key: served / sent", len(answered(others, 200)), len(others))
    seats = {(each.order, str(each.answer)) for each in answered(attempts, 200)}
    repeats = len(answered(attempts, 200)) - len(sale_times(attempts))
    report("second purchases / repeats confirmed", len(seats) - len(sale_times(attempts)), repeats)


def measure_fault(shop: Shop, pace: float, fault: str) -> None:
    worker, end = shop.workers[0], monotonic() + PHASE_SECONDS
    load = shop.threads.submit(crowd, shop, shop.add_show(SEAT_COUNT), OVERLOAD_FACTOR * pace)
    sleep(FAULT_AFTER_SECONDS)
    with worker.freezing():
        pass  # The crowd brings the holder.
    if fault == "killed":
        worker.process.kill()
    else:
        sleep(FREEZE_SECONDS)
        worker.thaw()
    # With `end`, a sale that never resumes has a pause too.
    gaps = [after - before for before, after in pairwise([*sale_times(load.result()), end])]
    paused = sum(gap for gap in gaps if gap > sale.WORK_SECONDS)
    report(f"time without sales after a {fault} holder / lease", paused, sale.LEASE_SECONDS)


with open_shop(["plain"] * sale.WORKERS) as opened:
    print(f"{sale.WORKERS} workers, {PHASE_SECONDS} s for each phase, seed {SEED}", flush=True)
    full_pace = never_empty_queue(opened)
    measure_overload(opened, full_pace)
    measure_fault(opened, full_pace, "frozen")
    measure_fault(opened, full_pace, "killed")
