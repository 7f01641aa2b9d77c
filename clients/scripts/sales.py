"""Checks the sale in each client's guide: what it charges, refunds, stores and tells the buyer."""

import re
import sqlite3
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from typing import NamedTuple

from paused_run import ROOT, CheckError, Run
from run_examples import Example

sys.path.insert(0, str(ROOT / "clients/python/src"))
from ticketing import Broker

#: The section of a guide that has the sale.
HEADING = "Fence a write"
DATABASE = "shop.db"
ORDER = "order-1234"
ORDER_NUMBER = 1234
#: The file suffixes of the sales that accept a number as the order id. The others wouldn't compile.
DYNAMICALLY_TYPED = (".mjs", ".py", ".rb")
#: The line that takes the payment.
PAYMENT = re.compile(r'^([ \t]*).*"charging.*\n', re.M)
#: Longer than any sale needs to be compiled and to give up.
RIVAL_LEASE_SECONDS = 250
#: How long another writer blocks the database. Every driver can wait for 3 s or more.
WRITER_SECONDS = 0.3


class Case(NamedTuple):
    """A situation, and what the program must do in it."""

    name: str
    #: The lines that it prints, without those of its log.
    lines: list[str]
    #: The seat's owner in the end.
    owner: str | None = None
    #: What has happened to the seat before the program starts.
    before: str | None = None
    is_key_held: bool = False
    outlasts_lease: bool = False
    #: What a newer holder does to the seat during the payment.
    meanwhile: str | None = None
    is_order_a_number: bool = False
    #: If the seat doesn't exist, the program must fail. In all other cases it must succeed.
    is_seat_missing: bool = False


CHARGE, REFUND = f"charging {ORDER}", "refunding payment-1"
YOURS, SOLD, AGAIN = "seat 5: yours", "seat 5: sold to someone else", "seat 5: try again"
CASES = [
    Case("with a free seat", [CHARGE, YOURS], ORDER),
    Case("with a busy key", [AGAIN], is_key_held=True),
    Case("with a repeated order", [YOURS], ORDER, before=f"owner = '{ORDER}'"),
    Case("with a sold seat", [SOLD], "rival", before="owner = 'rival'"),
    Case("with a lost lock", [CHARGE, YOURS], ORDER, outlasts_lease=True),
    Case(
        "with a newer holder",
        [CHARGE, REFUND, AGAIN],
        outlasts_lease=True,
        meanwhile="fence = fence + 1",
    ),
    Case(
        "with a numeric order id",
        [f"charging {ORDER_NUMBER}", YOURS],
        str(ORDER_NUMBER),
        is_order_a_number=True,
    ),
    Case("with a missing seat", [], is_seat_missing=True),
]


def has_database(example: Example) -> bool:
    """Return whether a sale uses SQLite. No driver for C# can be installed without NuGet."""
    return not example.file.endswith(".cs")


def cases(example: Example) -> list[Case]:
    """Return the cases for a program. C#'s `ReadmeTests` has those that change the seat."""
    return [
        one
        for one in CASES
        if has_database(example) or not (one.before or one.meanwhile)
        if example.file.endswith(DYNAMICALLY_TYPED) or not one.is_order_a_number
    ]


def check_statements(example: Example) -> None:
    """Check that a program has the handbook's SQL, with any placeholders and line breaks."""
    handbook = (ROOT / "docs/src/fencing.md").read_text()
    claim, record = re.findall(r"^UPDATE seats [^;]*", handbook, re.M)
    for statement in claim, record:
        words = (re.sub(r"\\\$\w+|5", r"\\S+", re.escape(word)) for word in statement.split())
        if not re.search(r'[\s"`+/\\]+'.join(words), example.text):
            raise CheckError(f"it lacks this statement of fencing.md:\n{statement}")

    # A reader may change the id's type, and Java's `equals` would then always be false.
    if has_database(example) and "SELECT owner = " not in example.text:
        raise CheckError("it must compare the owner in SQL, with `SELECT owner = …`")


def query(run: Run, statement: str) -> list[tuple[object]]:
    """Run a statement on the program's database."""
    with closing(sqlite3.connect(run.project / DATABASE, autocommit=True)) as database:
        return database.execute(statement).fetchall()


def interrupt_with_a_writer(run: Run) -> None:
    """Lock the database for a moment after the payment, as the sale of another seat would."""
    run.freeze_in_step(1)
    with closing(sqlite3.connect(run.project / DATABASE, autocommit=True)) as database:
        database.execute("BEGIN EXCLUSIVE")
        run.resume()
        time.sleep(WRITER_SECONDS)


def adapt(example: Example, case: Case) -> Example:
    """Return the program to run in a case. Most stay unchanged, so they are compiled only once."""
    if case.is_order_a_number:
        return example._replace(text=example.text.replace(f'"{ORDER}"', str(ORDER_NUMBER)))
    if case.is_seat_missing and not has_database(example):
        return example._replace(text=example.text.replace("[5] =", "[6] ="))
    return example


def begin(example: Example, case: Case, stack: ExitStack) -> Callable[[], None]:
    """Run a sale until it ends or is frozen, and return the rest of its check."""
    check_statements(example)
    run = Run(stack)
    if case.before:
        query(run, "CREATE TABLE seats (id PRIMARY KEY, owner, payment, fence DEFAULT 0)")
        query(run, "INSERT INTO seats (id) VALUES (5)")
        query(run, f"UPDATE seats SET {case.before}")
    if case.is_seat_missing:
        # The constraint makes the program's INSERT OR IGNORE skip the seat.
        query(run, "CREATE TABLE seats (id CHECK (id != 5), owner, payment, fence)")

    with ExitStack() as rival:
        if case.is_key_held:
            broker = rival.enter_context(Broker.from_env(run.service.variables))
            rival.enter_context(broker.acquire("seat-5", wait=5, lease=RIVAL_LEASE_SECONDS))

        run.start(adapt(example, case), PAYMENT)
        if case.outlasts_lease:
            run.freeze_in_step(1)
            tokens = [(token,) for token in run.tokens()]
            if has_database(example) and query(run, "SELECT fence FROM seats") != tokens:
                raise run.error("it must commit its exact token before it takes the payment")
        else:
            if CHARGE in case.lines and has_database(example):
                interrupt_with_a_writer(run)
            run.finish()
            if run.tokens() and not case.is_key_held:
                raise run.error("it has not released its lock")
    return partial(finish, example, case, run)


def finish(example: Example, case: Case, run: Run) -> None:
    """Wake a frozen sale once its lock has expired, and compare the outcome with the case."""
    run.await_expiry()
    if case.meanwhile:
        query(run, f"UPDATE seats SET {case.meanwhile}")
    status = run.finish()
    if bool(status) != case.is_seat_missing:
        raise run.error(f"unexpected exit status {status}")

    lines = re.findall(r"^(?:charging|refunding|seat 5:) .*", run.output(), re.M)
    if lines != case.lines:
        raise run.error(f"it must print {case.lines}")

    owners = [] if case.is_seat_missing else [(case.owner,)]
    if has_database(example) and query(run, "SELECT owner FROM seats") != owners:
        raise run.error(f"the seats' owners must be {owners}")
