"""Runs the payout of docs/src/fencing.md on PostgreSQL and MySQL, with a simulated provider.

A worker is frozen before each of its steps in turn, while a rival and the job carry on. Then it
wakes up or dies. Run it under `ticketing-server dev`.
"""

import contextlib
import itertools
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID, uuid4

import psycopg
import pymysql
from controls import Control
from databases import mysql, postgresql
from pymysql.constants import ER
from recipes import blocks, section, statements
from servers import PATIENCE_SECONDS, eventually
from ticketing import Broker

BALANCE = 100
LEASE_SECONDS = 1
KEY_LIFETIME_HOURS = 24
LOOK_PAUSE_SECONDS = 0.002
PAY = "-- Pay,"
SECTION = section("Pay out money")
BLOCKS = blocks(SECTION, "sql")
# What every request runs. The other two blocks are for a duplicate key and a rejected payout.
PAGE = "".join(sql for sql in BLOCKS if "INSERT" in sql or PAY in sql)
LOOKUP = "".join(sql for sql in BLOCKS if sql.startswith("SELECT state"))
RESTORE = "".join(sql for sql in BLOCKS if "balance +" in sql)
ATTEMPTS_MAX = 3
OVERPAID = f"paid {2 * BALANCE} from a balance of {BALANCE}"
PAID_TWICE = "a payout was paid twice"
WRONG_ANSWER = "the caller got a wrong answer"
WRONG_RECORDS = "the records are wrong"
WRONG_BALANCE = "the debits don't match the payments"
ENDLESS = "the caller would retry forever"
# The order of "Sell a seat": claim, pay, record. Even an idempotency key doesn't make it safe.
SALE_ORDER = f"""
UPDATE accounts SET fence = $token
  WHERE id = $account AND balance >= $amount AND fence <= $token;  -- no row: retry
{PAY}
BEGIN;
UPDATE accounts SET balance = balance - $amount
  WHERE id = $account AND fence = $token;  -- no row: roll back, and retry
INSERT INTO payouts (id, account, recipient, amount, state)
  VALUES ($id, $account, $recipient, $amount, 'paid');  -- duplicate key: roll back
COMMIT;
"""
DUPLICATE = "duplicate key"
INVALID = "invalid value"
RESEND = "send it again with the same key"
CONVERT = "convert them to lower case with hyphens"

Step = tuple[str, str]
Values = dict[str, Any]

account_ids = itertools.count(1)


class Killed(BaseException):
    """Ends a worker in the middle of its work."""


class Database(NamedTuple):
    # One connection each. The test itself and the last run of the job use the observer's.
    worker: Any
    rival: Any
    observer: Any
    # Its row ends with the number of statements that are waiting for another transaction.
    waiters_query: str

    def rows(self, query: str, *values: object) -> list[Any]:
        self.observer.execute(query, values)
        return list(self.observer.fetchall())

    def is_blocked(self) -> bool:
        return int(self.rows(self.waiters_query)[0][-1]) > 0

    def wait_until_done_or_blocked(self, rivals: list[Future[None]]) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while wait(rivals, LOOK_PAUSE_SECONDS).not_done and not self.is_blocked():
            assert time.monotonic() < deadline, "the rival hangs"


class Provider:
    """Pays once for each idempotency key, for as long as it remembers the key."""

    def __init__(self) -> None:
        self.payments: list[tuple[str, str, int]] = []
        self.hour = 0
        self.expiry_hours: dict[str, int] = {}
        # What the next call loses: its "request" or its "answer".
        self.loses: str | None = None
        self.rejected_keys: set[str] = set()

    def pay(self, key: str, recipient: str, amount: int) -> bool:
        """Return whether the caller gets a confirmation."""
        if key in self.rejected_keys:
            return False

        lost, self.loses = self.loses, None
        if lost != "request" and self.expiry_hours.get(key, 0) <= self.hour:
            self.expiry_hours[key] = self.hour + KEY_LIFETIME_HOURS
            self.payments.append((key, recipient, amount))
        return lost is None

    def take_back(self) -> None:
        """The bank returns the last payment. A repeated call still gets the first confirmation."""
        self.payments.pop()


def steps_of(sql: str) -> list[Step]:
    """Return the statements with their comments, and `PAY` where the provider is called."""
    before, after = sql.split(PAY)
    return [*statements(before), (PAY, ""), *statements(after)]


def without_fence(sql: str) -> str:
    """Return the recipe for those who use no lock server."""
    return re.sub(r"UPDATE accounts SET fence[^;]*;.*\n", "", sql)


def key_in(values: Values) -> str:
    """Return the idempotency key: the selected reference or id, or else the caller's id."""
    key = values.get("reference", values["id"])
    return str(key).upper() if isinstance(key, UUID) else key  # As Swift prints a UUID.


def mistake_in(error: Exception) -> str:
    """Return the page's name for a database error that the request has caused."""
    if isinstance(error, psycopg.errors.UniqueViolation) or error.args[0] == ER.DUP_ENTRY:
        return DUPLICATE
    kinds = psycopg.IntegrityError, psycopg.DataError, pymysql.IntegrityError, pymysql.DataError
    if isinstance(error, kinds) or error.args[0] == ER.CONSTRAINT_FAILED:
        return INVALID
    raise error


class Account:
    """A new account with its own lock and provider, and the code that pays out from it."""

    def __init__(self, database: Database, sql: str, lookup: str = LOOKUP) -> None:
        self.database = database
        self.lookup = lookup
        self.steps = steps_of(sql)
        self.commit_step = self.steps.index(("COMMIT", ""))
        self.provider = Provider()
        self.id = next(account_ids)
        self.key = f"account-{self.id}"
        self.answers: list[tuple[str, str]] = []
        database.observer.execute("INSERT INTO accounts VALUES (%s, %s, 0)", (self.id, BALANCE))

    def new_request(self, amount: int) -> Values:
        return {"id": str(uuid4()), "account": self.id, "recipient": "Ada", "amount": amount}

    def follow(
        self, cursor: Any, steps: list[Step], values: Values, before: Callable[[int], None]
    ) -> str:
        """Run steps until the comment of one says to stop, and return the reason."""
        for index, (statement, comment) in enumerate(steps):
            before(index)
            if statement == PAY:
                if not self.provider.pay(key_in(values), values["recipient"], values["amount"]):
                    return "not confirmed"
                continue

            try:
                cursor.execute(statement, values)
                stop = comment if comment.startswith("no row") and cursor.rowcount == 0 else ""
            except (psycopg.Error, pymysql.Error) as error:
                mistake = mistake_in(error)
                stop = mistake if mistake in comment else "retry after any other error"

            if stop:
                before(index + 1)
                cursor.execute("COMMIT" if "commit" in stop else "ROLLBACK")
                return stop
            if statement.startswith("SELECT"):
                names = [column[0] for column in cursor.description]
                values = values | dict(zip(names, cursor.fetchone(), strict=True))
        return ""

    def serve(
        self,
        cursor: Any,
        request: Values,
        token: int | None,
        before: Callable[[int], None] = lambda index: None,
    ) -> str:
        """Handle a request, and record what the caller is told, unless that is to retry."""
        stop = self.follow(cursor, self.steps, request | {"token": token}, before)
        if stop == DUPLICATE:
            assert self.lookup, "the page has no query for a duplicate key"
            ((query, comment),) = statements(self.lookup)
            cursor.execute(query, request)
            if cursor.rowcount == 0:
                return comment
            self.answers.append((request["id"], cursor.fetchone()[0]))
        elif "retry" not in stop:
            is_refused = INVALID in stop or "refusal" in stop
            self.answers.append((request["id"], "refused" if is_refused else "due"))
        return stop

    def run_job(self, cursor: Any) -> None:
        """Run the steps after the commit for each due payout. The job knows only their ids."""
        paying = self.steps[self.commit_step + 1 :]
        cursor.execute("SELECT id FROM payouts WHERE account = %s AND state = 'due'", (self.id,))
        for (payout,) in cursor.fetchall():
            self.follow(cursor, paying, {"id": str(payout)}, lambda index: None)

    def deposit(self, amount: int) -> None:
        deposit = "UPDATE accounts SET balance = balance + %s WHERE id = %s"
        self.database.observer.execute(deposit, (amount, self.id))

    def pass_hours(self, hours: int) -> None:
        self.provider.hour += hours
        age = f"UPDATE payouts SET created = created - INTERVAL '{hours}' HOUR WHERE account = %s"
        self.database.observer.execute(age, (self.id,))

    def records(self, state: str) -> list[tuple[str, str, int]]:
        query = "SELECT id, recipient, amount FROM payouts WHERE account = %s AND state = %s"
        return sorted((str(id), *rest) for id, *rest in self.database.rows(query, self.id, state))

    def check_limit(self, funds: int = BALANCE) -> int:
        """Check that nothing was paid twice or beyond the funds, and return the sum paid."""
        payments = self.provider.payments
        assert len(payments) == len({UUID(key) for key, *_ in payments}), PAID_TWICE
        paid = sum(amount for *_, amount in payments)
        assert paid <= funds, f"paid {paid} from a balance of {funds}"
        return paid

    def settle_and_check(self, funds: int = BALANCE) -> int:
        """Run the job, compare the records with the payments, and return how much was paid."""
        self.run_job(self.database.observer)
        paid = self.check_limit(funds)

        assert self.records("due") == [], "a payout was left unpaid"
        assert self.records("paid") == sorted(self.provider.payments), WRONG_RECORDS
        balance = self.database.rows("SELECT balance FROM accounts WHERE id = %s", self.id)
        assert balance == [(funds - paid,)], WRONG_BALANCE
        for payout, state in self.answers:
            is_paid = any(key == payout for key, *_ in self.provider.payments)
            assert (state != "refused") == is_paid, WRONG_ANSWER
        return paid


@contextlib.contextmanager
def token_for(account: Account, broker: Broker | None) -> Iterator[int | None]:
    """Hold the account's lock, if there is a lock server."""
    if broker is None:
        yield None
        return
    with broker.acquire(account.key, wait=PATIENCE_SECONDS, lease=PATIENCE_SECONDS) as ticket:
        yield ticket.token


class Freeze(NamedTuple):
    step: int
    is_fatal: bool
    is_rival_a_retry: bool
    amount: int


@contextlib.contextmanager
def naming(freeze: Freeze) -> Iterator[None]:
    """Say which race a failure belongs to."""
    try:
        yield
    except AssertionError as error:
        raise AssertionError(f"{freeze}: {error}") from error


def race(account: Account, freeze: Freeze, token: int | None, broker: Broker | None) -> None:
    database = account.database
    request = account.new_request(freeze.amount)
    rival_request = request if freeze.is_rival_a_retry else account.new_request(freeze.amount)
    rivals = []

    def run_rival() -> None:
        with token_for(account, broker) as rival_token:
            account.serve(database.rival, rival_request, rival_token)
        account.run_job(database.rival)

    def before(index: int) -> None:
        if index > account.commit_step:
            wait(rivals, PATIENCE_SECONDS)  # A rival that the transaction has blocked goes first.
        if index != freeze.step:
            return

        rivals.append(pool.submit(run_rival))
        database.wait_until_done_or_blocked(rivals)
        if freeze.is_fatal:
            raise Killed

    with ThreadPoolExecutor(1) as pool:
        try:
            stop = account.serve(database.worker, request, token, before)
        except Killed:
            stop = None
        finally:
            database.worker.execute("ROLLBACK")  # The database does this when a connection ends.
        (rival,) = rivals
        rival.result(PATIENCE_SECONDS)

    assert account.settle_and_check() >= freeze.amount, "nobody was paid"
    could_pay_too = not freeze.is_rival_a_retry and freeze.amount < BALANCE
    if broker and freeze.step == 0 and not freeze.is_fatal and could_pay_too:
        assert "retry" in stop, "a late holder got through"


def check_freezes(database: Database, sql: str, broker: Broker | None) -> int:
    """Freeze a worker at every step, and return the number of races."""
    either = False, True
    cases = itertools.product(range(len(steps_of(sql))), either, either, (BALANCE, BALANCE // 2))
    races = [(Account(database, sql), Freeze(*case)) for case in cases]

    # All workers take their locks now and never release them, so the leases expire together.
    def lock(account: Account) -> Any:
        return broker.acquire(account.key, wait=PATIENCE_SECONDS, lease=LEASE_SECONDS)

    tickets = [broker and eventually(lock, account) for account, _ in races]
    for (account, freeze), ticket in zip(races, tickets, strict=True):
        with naming(freeze):
            race(account, freeze, ticket and ticket.token, broker)
    return len(races)


def check_unclear_answers(database: Database, sql: str) -> None:
    for lost, is_late in itertools.product(("answer", "request"), (False, True)):
        account = Account(database, sql)
        account.provider.loses = lost
        account.serve(database.worker, account.new_request(BALANCE), 1)
        account.pass_hours(KEY_LIFETIME_HOURS if is_late else KEY_LIFETIME_HOURS // 2 - 1)

        if is_late:
            account.run_job(database.observer)
            account.check_limit()
            assert len(account.records("due")) == 1, "the alert must find the payout"
        else:
            assert account.settle_and_check() == BALANCE


def check_refusal_is_final(database: Database, sql: str) -> None:
    """A delayed copy of a refused request arrives after a deposit."""
    account = Account(database, sql)
    request = account.new_request(2 * BALANCE)
    account.serve(database.rival, request, 2)

    account.deposit(BALANCE)
    account.serve(database.worker, request, 3)
    assert account.settle_and_check(2 * BALANCE) == 0


def check_bad_input(database: Database, sql: str) -> None:
    amounts = [{"amount": amount} for amount in (0, -1, 2**63, None)]
    for mistake in ({"account": 0}, {"recipient": None}, {"id": "x" * 37}, *amounts):
        account = Account(database, sql)
        request = account.new_request(BALANCE) | mistake
        stops = (account.serve(database.worker, request, token) for token in range(ATTEMPTS_MAX))
        assert any("retry" not in stop for stop in stops), f"{mistake}: {ENDLESS}"
        assert account.settle_and_check() == 0


def check_amounts(database: Database, sql: str) -> None:
    for fraction in (Decimal("0.5"), Decimal("1.5"), 1.25, "1.5", BALANCE + 0.25):
        account = Account(database, sql)
        request = account.new_request(BALANCE) | {"amount": fraction}
        stops = [account.serve(database.worker, request, token) for token in range(2)]
        assert account.settle_and_check() == 0, f"{fraction}: {WRONG_ANSWER}"
        assert all(INVALID in stop for stop in stops), f"{fraction}: {WRONG_ANSWER}"

    # If the database subtracted the caller's floating-point number, it would round this balance.
    account = Account(database, sql)
    account.deposit(2**60)
    account.serve(database.worker, account.new_request(1) | {"amount": 1.0}, 1)
    assert account.settle_and_check(BALANCE + 2**60) == 1


def check_spellings(database: Database, sql: str, is_converted: bool) -> None:
    """A confirmation is lost. Then a request with the id in another spelling pays, or the job."""
    spellings = str.upper, lambda id: UUID(id).hex
    for spell, is_retried in itertools.product(spellings, (False, True)):
        account = Account(database, sql)
        request = account.new_request(BALANCE // 2)
        spelt = spell(request["id"])
        respelt = request | {"id": str(UUID(spelt)) if is_converted else spelt}
        account.provider.loses = "answer"
        account.serve(database.worker, request if is_retried else respelt, 1)
        if is_retried:
            account.serve(database.worker, respelt, 2)
            paying = account.steps[account.commit_step + 1 :]
            account.follow(database.worker, paying, respelt, lambda index: None)

        account.answers.clear()  # They have the caller's spelling.
        assert account.settle_and_check() == BALANCE // 2


def check_reused_id(database: Database, lookup: str) -> None:
    account = Account(database, PAGE, lookup)
    request = account.new_request(BALANCE // 2)
    account.serve(database.worker, request, 1)
    account.serve(database.worker, request, 2)
    answers = [(request["id"], "due"), (request["id"], "paid")]
    assert account.answers == answers, "a retry must get the stored state"

    other = Account(database, PAGE)
    for change in ({"amount": 1}, {"recipient": "Bo"}, {"recipient": "ADA"}, {"account": other.id}):
        stop = account.serve(database.worker, request | change, 3)
        assert "another payout" in stop, f"{change}: {WRONG_ANSWER}"
    assert account.settle_and_check() == BALANCE // 2
    assert other.settle_and_check() == 0


def restore(
    cursor: Any, sql: str, request: Values, before: Callable[[int], None] = lambda index: None
) -> None:
    """Run every statement and ignore the comments, like an operator who pastes the block."""
    assert sql, "the page has no SQL that restores a balance"
    for index, (statement, _) in enumerate(statements(sql)):
        before(index)
        cursor.execute(statement, {"id": request["id"]})


def restore_twice(database: Database, sql: str, step: int, is_returned: bool) -> None:
    """A second operator starts while the first is at `step`, and a third comes afterwards."""
    account = Account(database, PAGE)
    request = account.new_request(BALANCE)
    if not is_returned:
        account.provider.rejected_keys.add(request["id"])
    account.serve(database.worker, request, 1)
    if is_returned:
        account.provider.take_back()
    account.answers.clear()  # It was "due", which the rejection has outdated.
    rivals = []

    def before(index: int) -> None:
        if index == step:
            rivals.append(pool.submit(restore, database.rival, sql, request))
            database.wait_until_done_or_blocked(rivals)

    with ThreadPoolExecutor(1) as pool:
        try:
            restore(database.worker, sql, request, before)
        finally:
            database.worker.execute("ROLLBACK")
        rivals[0].result(PATIENCE_SECONDS)
    restore(database.worker, sql, request)

    account.serve(database.worker, request, 2)
    assert account.settle_and_check() == 0
    assert account.answers == [(request["id"], "refused")], WRONG_ANSWER


def check_restores(database: Database, sql: str) -> None:
    account = Account(database, PAGE)
    never_debited = account.new_request(2 * BALANCE)
    account.serve(database.worker, never_debited, 1)
    restore(database.worker, sql, never_debited)
    assert account.settle_and_check() == 0

    for step, is_returned in itertools.product(range(len(statements(sql))), (False, True)):
        restore_twice(database, sql, step, is_returned)


def confirm_late(database: Database, sql: str, step: int) -> None:
    """The bank returns a payout, whose confirmation arrives at `step` of the restore."""
    account = Account(database, sql)
    request = account.new_request(BALANCE)
    account.provider.loses = "answer"
    account.serve(database.worker, request, 1)
    account.provider.take_back()
    account.answers.clear()
    confirmation, _ = account.steps[-1]
    rivals = []

    def before(index: int) -> None:
        if index == step:
            rivals.append(pool.submit(database.rival.execute, confirmation, request))
            database.wait_until_done_or_blocked(rivals)

    with ThreadPoolExecutor(1) as pool:
        restore(database.worker, RESTORE, request, before)
        before(len(statements(RESTORE)))
        rivals[0].result(PATIENCE_SECONDS)
    assert account.settle_and_check() == 0


def check_late_confirmations(database: Database, sql: str) -> None:
    for step in range(len(statements(RESTORE)) + 1):
        confirm_late(database, sql, step)


def check_paused_payer(database: Database, is_rejected: bool, restores_unsent: bool) -> None:
    """An operator settles an overdue payout, while its worker is paused just before the call."""
    account = Account(database, PAGE)
    request = account.new_request(BALANCE)
    if is_rejected:
        account.provider.rejected_keys.add(request["id"])
    pay_step = account.steps.index((PAY, ""))

    def before(index: int) -> None:
        if index != pay_step:
            return

        account.pass_hours(KEY_LIFETIME_HOURS // 2 + 1)
        if is_rejected or restores_unsent:
            restore(database.rival, RESTORE, request)
        else:
            account.follow(database.rival, account.steps[pay_step:], request, lambda index: None)
        account.serve(database.rival, account.new_request(BALANCE), 2)

    account.follow(database.worker, account.steps, request | {"token": 1}, before)
    assert account.settle_and_check() == BALANCE


def check(name: str, database: Database, table: str, broker: Broker) -> None:
    columns = "id bigint PRIMARY KEY, balance bigint, fence bigint NOT NULL DEFAULT 0"
    database.observer.execute(f"CREATE TABLE accounts ({columns})")
    database.observer.execute(f"CREATE TABLE {table}")

    count = check_freezes(database, PAGE, broker)
    count += check_freezes(database, without_fence(PAGE), None)
    check_unclear_answers(database, PAGE)
    check_refusal_is_final(database, PAGE)
    check_bad_input(database, PAGE)
    check_amounts(database, PAGE)
    check_spellings(database, PAGE, is_converted=name == "MySQL" and CONVERT in SECTION)
    check_reused_id(database, LOOKUP)
    check_restores(database, RESTORE)
    check_late_confirmations(database, PAGE)
    for is_rejected in (False, True):
        check_paused_payer(database, is_rejected, restores_unsent=False)

    with Control(PAGE, SALE_ORDER, OVERPAID).breaking(PAGE) as sql:
        check_freezes(database, sql, broker)
    with Control("WHERE balance >=", "WHERE 0 <=", OVERPAID).breaking(PAGE) as sql:
        check_freezes(database, without_fence(sql), None)
    age_limit = re.search(" AND created > [^;]*", PAGE)[0]
    with Control(age_limit, "", PAID_TWICE).breaking(PAGE) as sql:
        check_unclear_answers(database, sql)
    with Control("no row: commit", "no row: roll back", WRONG_ANSWER).breaking(PAGE) as sql:
        check_refusal_is_final(database, sql)
    with Control(f" or {INVALID}", "", ENDLESS).breaking(PAGE) as sql:
        check_bad_input(database, sql)
    with Control(" AND amount = $amount", "", WRONG_ANSWER).breaking(LOOKUP) as sql:
        check_reused_id(database, sql)
    with Control(" AND amount = $amount", "", WRONG_ANSWER).breaking(PAGE) as sql:
        check_amounts(database, sql)
    stored_amount = "- (SELECT amount FROM payouts WHERE id = $id)"
    with Control(stored_amount, "- $amount", WRONG_BALANCE).breaking(PAGE) as sql:
        check_amounts(database, sql)
    guard = " AND state IN ('due', 'paid') FOR UPDATE"
    with Control(guard, "", WRONG_BALANCE).breaking(RESTORE) as sql:
        check_restores(database, sql)
    with Control(" AND state = 'due';", ";", WRONG_RECORDS).breaking(PAGE) as sql:
        check_late_confirmations(database, sql)
    with Control("CAST(id AS char(36)) AS reference, ", "", PAID_TWICE).breaking(PAGE) as sql:
        check_spellings(database, sql, is_converted=False)
    with Control(RESEND, "restore", OVERPAID).breaking(SECTION) as text:
        check_paused_payer(database, is_rejected=False, restores_unsent=RESEND not in text)
    print(f"payouts: {name} passed {count} races, and the order of the sale {OVERPAID}", flush=True)


@contextlib.contextmanager
def connected(connect: Callable[[], Any], waiters_query: str) -> Iterator[Database]:
    with connect() as worker, connect() as rival, connect() as observer:
        yield Database(worker.cursor(), rival.cursor(), observer.cursor(), waiters_query)


def check_postgresql(table: str, broker: Broker) -> None:
    waiters = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    with (
        postgresql() as url,
        connected(lambda: psycopg.connect(url, autocommit=True), waiters) as database,
    ):
        check("PostgreSQL", database, table, broker)


def check_mysql(table: str, broker: Broker) -> None:
    waiters = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
    for mysql_type, postgresql_type in re.findall(r"`([^`]+)` for `(\w+)`", SECTION):
        table = table.replace(postgresql_type, mysql_type)
    with mysql() as socket:
        with pymysql.connect(unix_socket=socket) as connection:
            connection.query("CREATE DATABASE bank")

        options = {"unix_socket": socket, "database": "bank", "autocommit": True}
        options["client_flag"] = pymysql.constants.CLIENT.FOUND_ROWS
        with connected(lambda: pymysql.connect(**options), waiters) as database:
            check("MySQL", database, table, broker)


def main() -> None:
    table = re.search(r"-- The table is: (.*?)\nBEGIN", PAGE, re.DOTALL)[1].replace("--", "")
    with Broker.from_env() as broker:
        check_postgresql(table, broker)
        check_mysql(table, broker)


main()
