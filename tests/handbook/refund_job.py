"""Runs the refund job of docs/src/payments.md against that page's sale, on PostgreSQL.

frameworks.py sets Django up and calls `check`. Each scenario runs with the page's job, and then
with one guard removed at a time. Nothing sleeps: a process is "paused" while a callback runs.
"""

import contextlib
from collections.abc import Callable, Iterator
from types import ModuleType, SimpleNamespace
from typing import Any
from unittest import mock
from uuid import UUID, uuid4

from controls import Control
from django import db
from recipes import around_payment, recipe, statements

SEAT, OTHER_SEAT = 5, 6
TOKEN_MAX = 2**63 - 1
# Only a test that fails waits this long.
PATIENCE_SECONDS = 120
REFUNDED_SALE = "a valid sale was refunded"


class Killed(BaseException):
    """Ends a worker or the job, whatever exceptions it handles."""


def kill() -> None:
    raise Killed


class Hall:
    """Two free seats, a payment provider, and the job."""

    def __init__(self, shop: ModuleType, source: str) -> None:
        self.shop = shop
        self.seats = shop.Seat.objects
        self.seats.all().delete()
        self.seats.bulk_create([shop.Seat(SEAT), shop.Seat(OTHER_SEAT)])
        self.payments: dict[str, int] = {}
        self.kept: set[str] = set()
        self.refunded: set[str] = set()
        self.pauses: dict[str, Callable[[], object]] = {}
        self.log = mock.Mock()
        self.job: dict[str, Any] = {"__package__": "hall"}
        exec(source, self.job)
        self.job.update(
            broker=self,
            logging=self.log,
            keep=self.kept.add,
            refund=self.refund,
            open_payments=self.open_payments,
            seats_with_open_payments=lambda: sorted(set(self.payments.values())),
        )
        self.run_job = self.job["settle_all_seats"]

    def reach(self, moment: str) -> None:
        self.pauses.pop(moment, lambda: None)()

    def charge(self, seat: int, order: UUID) -> str:
        payment = f"payment {len(self.payments) + 1}"
        self.payments[payment] = seat
        self.reach("charged")
        return payment

    def refund(self, payment: str) -> None:
        self.refunded.add(payment)
        self.reach("refunded")

    def open_payments(self, seat: int) -> Iterator[str]:
        """List lazily, like a provider's library that fetches one page at a time."""
        for payment, label in self.payments.items():
            if label == seat and payment not in self.kept | self.refunded:
                yield payment

    def token(self) -> int:
        with self.shop.broker.acquire("any", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS) as lock:
            return lock.token

    @contextlib.contextmanager
    def acquire(self, key: str, **times: int) -> Iterator[SimpleNamespace]:
        """Give the job a lock that it has already lost, so that only the token protects it."""
        ticket = SimpleNamespace(token=self.token())
        self.reach("locked")
        yield ticket
        self.reach("released")

    def buy(self, order: UUID, seat: int = SEAT, token: int | None = None) -> int:
        with mock.patch.multiple(self.shop, charge=self.charge, refund=self.refund):
            return self.shop.sell(seat, order, token or self.token())

    def pay_and_die(self, order: UUID, seat: int = SEAT) -> None:
        self.pauses["charged"] = kill
        with contextlib.suppress(Killed):
            self.buy(order, seat)

    def pay_with_sql(self) -> Callable[[], bool]:
        """Run the SQL of fencing.md up to the payment. Return a function that runs the rest."""

        def matches(part: str) -> bool:
            ((sql, _),) = statements(part.replace("seats", self.shop.Seat._meta.db_table))
            with db.connection.cursor() as cursor:
                cursor.execute(sql, values)
                return cursor.rowcount == 1

        claim, sale = around_payment(recipe("Sell a seat"))
        values = {"token": self.token(), "owner": uuid4()}
        assert matches(claim)
        values["payment"] = self.charge(SEAT, values["owner"])
        return lambda: matches(sale)

    def audit(self) -> None:
        """Check that each sale ends with one payment, and that all other payments are refunded."""
        assert not self.pauses, f"never reached: {self.pauses}"
        self.log.reset_mock()
        self.run_job()
        self.log.exception.assert_not_called()
        sales = dict(self.seats.exclude(owner=None).values_list("payment", "id"))
        assert sales, "nothing was sold"
        assert not self.refunded & sales.keys(), REFUNDED_SALE
        assert {payment: self.payments[payment] for payment in self.kept} == sales
        assert self.refunded == self.payments.keys() - sales.keys(), "a refund is missing"


def a_repeated_order(hall: Hall) -> None:
    order = uuid4()
    hall.pay_and_die(order)
    hall.pay_and_die(uuid4(), OTHER_SEAT)
    assert [hall.buy(order), hall.buy(order), hall.buy(uuid4())] == [200, 200, 409]
    assert len(hall.payments) == 3
    hall.job["broker"] = broker = mock.Mock(wraps=hall.shop.broker)
    hall.run_job()
    assert [call.args for call in broker.acquire.mock_calls] == [("seat-5",), ("seat-6",)]
    hall.job["broker"] = hall


def a_double_click_with_rounded_tokens(hall: Hall) -> None:
    order, token = uuid4(), hall.token()
    hall.pauses["charged"] = lambda: (hall.buy(order, token=token), hall.run_job())
    hall.buy(order, token=token)


def a_late_holder(hall: Hall) -> None:
    order = uuid4()
    hall.pauses["charged"] = hall.run_job
    hall.buy(order)
    assert hall.buy(order) == 200


def a_job_that_is_paused_before_its_refunds(hall: Hall) -> None:
    hall.pay_and_die(uuid4())
    hall.pauses["released"] = lambda: hall.buy(uuid4())
    hall.run_job()


def a_job_that_is_paused_before_its_statement(hall: Hall) -> None:
    sales = []
    hall.pay_and_die(uuid4())
    hall.pauses["locked"] = lambda: sales.append(hall.pay_with_sql())
    hall.run_job()
    assert sales[0](), "the job stopped a newer holder"


def a_job_that_dies_inside_an_outer_transaction(hall: Hall) -> None:
    def run_job() -> None:
        with contextlib.suppress(Killed), db.transaction.atomic():
            hall.run_job()
            kill()

    hall.pauses["charged"] = run_job
    hall.buy(uuid4())


def a_job_that_dies_between_two_refunds(hall: Hall) -> None:
    late_sales = [hall.pay_with_sql(), hall.pay_with_sql()]
    hall.pauses["refunded"] = kill
    with contextlib.suppress(Killed):
        hall.run_job()
    assert not any(sell() for sell in late_sales)
    assert hall.buy(uuid4()) == 200


def a_holder_from_a_cluster_with_higher_tokens(hall: Hall) -> None:
    hall.pauses["charged"] = hall.run_job
    assert hall.buy(uuid4(), token=TOKEN_MAX) == 200


def a_repeated_statement(hall: Hall) -> None:
    sell = hall.pay_with_sql()
    assert sell()
    hall.run_job()
    if not sell():
        hall.refund("payment 1")


def an_old_sale_without_a_payment_id(hall: Hall) -> None:
    hall.pay_and_die(uuid4())
    hall.buy(uuid4())
    hall.pay_and_die(uuid4(), OTHER_SEAT)
    for missing in None, "":
        hall.seats.filter(pk=SEAT).update(payment=missing)
        hall.run_job()
    assert "payment 3" in hall.refunded, "one seat held up the others"
    hall.seats.filter(pk=SEAT).update(payment="payment 2")


def a_provider_with_numeric_ids(hall: Hall) -> None:
    with mock.patch.object(hall, "charge", return_value=1):
        hall.buy(uuid4())
    keep, refund = mock.Mock(), mock.Mock()
    with mock.patch.dict(hall.job, open_payments=lambda seat: [1, 2], keep=keep, refund=refund):
        hall.job["settle_seat"](SEAT)
    assert refund.mock_calls == [mock.call(2)], REFUNDED_SALE
    keep.assert_called_once_with(1)
    hall.payments["1"] = SEAT


def a_payment_that_cannot_be_kept(hall: Hall) -> None:
    hall.pay_and_die(uuid4())
    hall.buy(uuid4())
    newest_first = sorted(hall.payments, reverse=True)
    keep = mock.Mock(side_effect=OSError)
    with mock.patch.dict(hall.job, open_payments=lambda seat: newest_first, keep=keep):
        hall.run_job()
    assert hall.refunded == {"payment 1"}, "one payment held up the others"
    hall.log.exception.assert_called_once_with(mock.ANY, "payment 2")


def a_payment_that_cannot_be_refunded(hall: Hall) -> None:
    hall.pay_and_die(uuid4())
    hall.buy(uuid4())
    with mock.patch.dict(hall.job, refund=mock.Mock(side_effect=OSError)):
        hall.run_job()
    assert hall.kept == {"payment 2"}, "one payment held up the others"
    hall.log.exception.assert_called_once_with(mock.ANY, "payment 1")


def a_missing_seat(hall: Hall) -> None:
    hall.buy(uuid4())
    hall.seats.filter(pk=SEAT).update(id=0)
    hall.run_job()
    hall.seats.filter(pk=0).update(id=SEAT)


SCENARIOS: dict[Callable[[Hall], None], list[Control]] = {
    a_repeated_order: [
        Control("str(payment) == str(paid_with)", "False", REFUNDED_SALE),
        Control("else:", "elif owner is None:", "a refund is missing"),
    ],
    a_double_click_with_rounded_tokens: [],
    a_late_holder: [
        Control(
            "execute(FENCE_AND_READ",
            "execute('SELECT owner, %(token)s, payment FROM hall_seat WHERE id = %(seat)s'",
            REFUNDED_SALE,
        )
    ],
    a_job_that_is_paused_before_its_refunds: [
        Control("in payments:", "in open_payments(seat_id):", REFUNDED_SALE),
        Control("list(open_payments(seat_id))", "open_payments(seat_id)", REFUNDED_SALE),
    ],
    a_job_that_is_paused_before_its_statement: [
        Control("greatest(fence, %(token)s)", "%(token)s", "stopped a newer holder")
    ],
    a_job_that_dies_inside_an_outer_transaction: [Control("durable=True", "", REFUNDED_SALE)],
    a_job_that_dies_between_two_refunds: [],
    a_holder_from_a_cluster_with_higher_tokens: [
        Control("fence != ticket.token", "False", REFUNDED_SALE)
    ],
    a_repeated_statement: [Control("WHEN owner IS NULL", "WHEN true", REFUNDED_SALE)],
    an_old_sale_without_a_payment_id: [Control("not paid_with", "False", REFUNDED_SALE)],
    a_provider_with_numeric_ids: [Control("str(payment)", "payment", REFUNDED_SALE)],
    a_payment_that_cannot_be_kept: [],
    a_payment_that_cannot_be_refunded: [],
    a_missing_seat: [
        Control("fetchone()", "fetchone() or (None, ticket.token, None)", REFUNDED_SALE)
    ],
}


def check(shop: ModuleType) -> None:
    def play(scenario: Callable[[Hall], None], source: str) -> None:
        hall = Hall(shop, source)
        scenario(hall)
        hall.audit()

    source = recipe("The refund job", "python", "payments")
    for scenario, controls in SCENARIOS.items():
        play(scenario, source)
        for control in controls:
            with control.breaking(source) as broken:
                play(scenario, broken)
        print("refund job:", scenario.__name__.replace("_", " "), flush=True)
