"""One database for all shops. SHOP_DATABASE is the path of an SQLite file or a PostgreSQL URL."""

import contextlib
import os
import sys

URL = os.environ["SHOP_DATABASE"]
IS_POSTGRESQL = URL.startswith(("postgresql://", "postgres://"))
if IS_POSTGRESQL:
    try:
        import psycopg as driver
    except ModuleNotFoundError:
        sys.exit("PostgreSQL needs its driver: pip install 'psycopg[binary]'")
else:
    import sqlite3 as driver

SEAT_COUNT = 100


def connect(lock_seconds_max):
    """Open a connection. A real shop would use a pool."""
    if IS_POSTGRESQL:
        options = f"-c search_path=ticket_shop -c lock_timeout={int(lock_seconds_max * 1000)}"
        return driver.connect(URL, options=options)
    connection = driver.connect(URL, timeout=lock_seconds_max)
    connection.execute("PRAGMA synchronous = NORMAL")  # Safe if a process dies.
    return connection


@contextlib.contextmanager
def transaction(lock_seconds_max=10):
    """Yield a function that executes SQL. The block's changes are committed together or not at all.

    Raises OSError if the database cannot be reached or is locked for too long.
    """
    mark = "%s" if IS_POSTGRESQL else "?"
    try:
        with contextlib.closing(connect(lock_seconds_max)) as connection, connection:
            yield lambda sql, *values: connection.execute(sql.replace("?", mark), values)
    except driver.OperationalError as error:
        raise ConnectionError(f"database: {error}") from error


def update(sql, *values):
    """Execute and commit one statement. Return whether it matched a row."""
    with transaction() as execute:
        return execute(sql, *values).rowcount > 0


def create():
    """Create a hall in which all seats are free."""
    with transaction() as execute:
        if IS_POSTGRESQL:
            execute("DROP SCHEMA IF EXISTS ticket_shop CASCADE")
            execute("CREATE SCHEMA ticket_shop")
        else:
            execute("PRAGMA journal_mode = WAL")  # Readers do not wait for a writer.
        execute("""
            CREATE TABLE seats (
                id      integer PRIMARY KEY,
                buyer   text,
                payment text,
                shop    text,
                fence   bigint NOT NULL DEFAULT 0  -- the highest fencing token seen
            )""")
        for seat in range(1, SEAT_COUNT + 1):
            execute("INSERT INTO seats (id) VALUES (?)", seat)


def is_writable():
    """Return whether all seats can be written at once."""
    try:
        with transaction(lock_seconds_max=0.05) as execute:
            execute("UPDATE seats SET fence = fence")
        return True
    except ConnectionError:
        return False
