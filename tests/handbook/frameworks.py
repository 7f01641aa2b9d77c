"""Sells seats with the SQL of fencing.md under Django and SQLAlchemy, and with the Django view of
docs/src/payments.md, whose refund job it also runs. Run it under `ticketing-server dev`.

Each buyer loads its seat before it takes the lock, as a handler that answers 404 would.
"""

import collections
import contextlib
import importlib
import pathlib
import sys
import tempfile
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import django
import psycopg
import refund_job
import sqlalchemy
from databases import postgresql
from django import db
from django.conf import settings
from django.core.management import call_command
from django.test import Client, override_settings
from recipes import around_payment, recipe, seats_table, statements
from sqlalchemy import orm
from ticketing import Broker

BUYER_COUNT = 6
# Only a test that fails waits this long.
PATIENCE_SECONDS = 120
SHORT_LEASE_SECONDS = 2
# This refuses late holders, but trusts what the program has read. The test must see it fail.
FENCE_ALONE = "UPDATE seats SET owner = $owner, fence = $token WHERE id = 5 AND fence <= $token;"


class DeclinedError(Exception):
    """The payment provider has declined the card."""


class Django:
    def __init__(self):
        class Seat(db.models.Model):
            owner = db.models.TextField(null=True)

            class Meta:
                app_label, db_table = "fencing", "seats"

        self.seats = Seat.objects

    @contextlib.contextmanager
    def request(self, is_atomic):
        """Yield a function that loads the seat, and one that tells whether SQL matched a row."""

        def update(sql, values):
            with db.connection.cursor() as cursor:
                cursor.execute(sql, values)
                return cursor.rowcount > 0

        outer = db.transaction.atomic() if is_atomic else contextlib.nullcontext()
        with contextlib.closing(db.connection), outer:
            yield lambda: self.seats.get(pk=5), update


class SQLAlchemy:
    class Seat(orm.declarative_base()):
        __tablename__ = "seats"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        owner: orm.Mapped[str | None]

    def __init__(self, url):
        url = url.replace("postgresql:", "postgresql+psycopg:")
        self.engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)

    @contextlib.contextmanager
    def request(self, is_atomic):
        def update(sql, values):
            count = session.connection().exec_driver_sql(sql, values).rowcount
            if not is_atomic:
                session.commit()
            return count > 0

        with orm.Session(self.engine) as session:
            yield lambda: session.get(self.Seat, 5), update
            session.commit()


def rush(broker, framework, is_atomic, sql):
    """Let all buyers ask for one seat. Return those who paid, and those who got a ticket."""
    claim, sale = map(statements, around_payment(sql))
    all_have_loaded = threading.Barrier(BUYER_COUNT, timeout=PATIENCE_SECONDS)
    second_has_read = threading.Event()
    holders, paid, sold = [], [], []

    def buy(owner):
        with framework.request(is_atomic) as (load, update):
            seat = load()
            all_have_loaded.wait()
            with broker.acquire("seat-5", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS) as ticket:
                seat = load()
                if holders:
                    second_has_read.set()
                holders.append(owner)
                values = {"token": ticket.token, "owner": owner, "payment": f"by {owner}"}
                if seat.owner is None and all(update(sql, values) for sql, _ in claim):
                    paid.append(owner)
                    if all(update(sql, values) for sql, _ in sale):
                        sold.append(owner)
            # The hand-off is faster than the end of the request, and so than an outer commit.
            assert second_has_read.wait(PATIENCE_SECONDS)

    with ThreadPoolExecutor(BUYER_COUNT) as pool:
        list(pool.map(buy, map(str, range(BUYER_COUNT))))
    return paid, sold


def check_statements(url):
    with Broker.from_env() as broker, psycopg.connect(url, autocommit=True) as connection:
        connection.execute(seats_table())
        free_seat = "DELETE FROM seats; INSERT INTO seats (id) VALUES (5)"
        for framework in Django(), SQLAlchemy(url):
            for is_atomic in False, True:
                place = "inside" if is_atomic else "outside"
                name = f"{type(framework).__name__}, with the lock {place} a transaction"
                connection.execute(free_seat)
                paid, sold = rush(broker, framework, is_atomic, recipe("Sell a seat"))
                (owner,) = connection.execute("SELECT owner FROM seats").fetchone()
                assert paid == sold == [owner], f"{name}: {paid} paid, and {sold} have the seat"

                connection.execute(free_seat)
                _, sold = rush(broker, framework, is_atomic, FENCE_ALONE)
                is_stale = is_atomic or isinstance(framework, SQLAlchemy)
                assert (len(sold) > 1) == is_stale, f"{name}: the fence alone sold to {sold}"
                print(f"frameworks: {name}, sells the seat once", flush=True)


def post(seat, order, is_error_raised=True):
    with contextlib.closing(db.connection):
        client = Client(raise_request_exception=is_error_raised)
        return client.post(f"/seats/{seat}/orders/{order}").status_code


def check_view(shop, payments):
    def charge(seat, order):
        assert not db.connection.in_atomic_block
        return f"payment of {order}"

    def charge_too_slowly(seat, order):
        with shop.broker.acquire("later", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS) as ticket:
            shop.Seat.objects.filter(pk=seat).update(fence=ticket.token)
        return "late payment"

    def charge_and_take_second_lock(seat, order):
        shop.broker.acquire("receipts", wait=0, lease=PATIENCE_SECONDS)

    call_command("migrate", run_syncdb=True, verbosity=0)
    shop.Seat.objects.bulk_create([shop.Seat(1), shop.Seat(2), shop.Seat(3, fence=2**63 - 1)])
    orders = [uuid.uuid4() for _ in range(BUYER_COUNT)]
    payments.charge.side_effect = charge
    with ThreadPoolExecutor(2 * BUYER_COUNT) as pool:
        answers = collections.Counter(pool.map(lambda order: post(1, order), 2 * orders))
    assert answers[200] <= 2 and answers.keys() <= {200, 409, 503}, answers
    assert sorted(post(1, order) for order in orders) == [200] + [409] * (BUYER_COUNT - 1)
    assert post(3, orders[0]) == 503, "a higher token is no sell-out"
    assert post(4, orders[0]) == 404
    payments.charge.assert_called_once()

    payments.charge.side_effect = DeclinedError
    assert post(2, orders[0]) == 402, "the buyer's page would retry a declined card forever"

    payments.charge.reset_mock()
    payments.charge.side_effect = charge_and_take_second_lock
    with shop.broker.acquire("receipts", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS):
        status = post(2, orders[0], is_error_raised=False)
    assert status == 500, "a failure after the charge must reach the alert for 500s"
    payments.charge.assert_called_once()

    payments.charge.side_effect = charge_too_slowly
    assert post(2, orders[0]) == 503
    assert shop.Seat.objects.get(pk=2).owner is None
    payments.refund.assert_called_once_with("late payment")
    print("frameworks: the Django view sells the seat once", flush=True)


def check_overruns(shop, payments):
    """The payment outlasts the lease, and the lock's next holder does nothing, claims or buys."""

    def buy_slowly(seat, next_holder):
        def charge(seat, order):
            payments.charge.side_effect = lambda *_: "rival's payment"
            with acquire(f"seat-{seat}", wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS) as ticket:
                next_holder(seat, ticket.token)
            return "slow payment"

        def acquire_briefly(key, **times):
            return acquire(key, wait=PATIENCE_SECONDS, lease=SHORT_LEASE_SECONDS)

        shop.Seat.objects.create(pk=seat)
        payments.reset_mock()
        payments.charge.side_effect = charge
        missing_replica = mock.Mock(spec=["db_for_read"], db_for_read=lambda *_, **__: "replica")
        with (
            mock.patch.object(shop, "broker", mock.Mock(acquire=acquire_briefly)),
            override_settings(DATABASE_ROUTERS=[missing_replica]),
        ):
            return post(seat, order)

    def claim(seat, token):
        shop.Seat.objects.filter(pk=seat).update(fence=token)

    acquire = shop.broker.acquire
    order = uuid.uuid4()

    assert buy_slowly(11, lambda seat, token: None) == 200, "the buyer is not told of the sale"
    payments.charge.assert_called_once()
    payments.refund.assert_not_called()

    assert buy_slowly(12, claim) == 503, "a seat that was only claimed is not sold"
    payments.refund.assert_called_once_with("slow payment")

    assert buy_slowly(13, lambda seat, token: shop.sell(seat, uuid.uuid4(), token)) == 503
    payments.refund.assert_called_once_with("slow payment")
    assert post(13, order) == 409
    print("frameworks: the Django view reports a sale that outlasts its lease", flush=True)


def main():
    with postgresql() as url, tempfile.TemporaryDirectory() as directory:
        application = pathlib.Path(directory, "hall")
        application.mkdir()
        (application / "models.py").write_text(recipe("The sale", "python", "payments"))
        sys.path.append(directory)
        sys.modules["hall.payments"] = payments = mock.Mock(DeclinedError=DeclinedError)
        options = psycopg.conninfo.conninfo_to_dict(url)
        database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
        settings.configure(
            DATABASES={"default": database | {"OPTIONS": options, "ATOMIC_REQUESTS": True}},
            INSTALLED_APPS=["hall"],
            ROOT_URLCONF="hall.models",
            SECRET_KEY="only for this test",
        )
        django.setup()
        sys.modules["hall.views"] = shop = importlib.import_module("hall.models")
        with shop.broker, contextlib.closing(db.connection):
            check_statements(url)
            check_view(shop, payments)
            check_overruns(shop, payments)
            refund_job.check(shop)


if __name__ == "__main__":
    main()
