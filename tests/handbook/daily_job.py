"""Runs the daily job of docs/src/long-jobs.md, with `ticketing` and its server on the PATH.

Two hosts start the crontab's line during an outage of a server with TLS, and the first run fails.
"""

import os
import pathlib
import secrets
import shutil
import subprocess
import time
from typing import Any

import psycopg
from controls import Control
from databases import postgresql
from recipes import recipe
from servers import PATIENCE_SECONDS, free_address, init, temporary_processes

TABLE, SCRIPT, CRONTAB = (
    recipe("Run a daily job", language, "long-jobs") for language in ("sql", "sh", "crontab")
)
OUTAGE_SECONDS = 20
DAY, NEXT_DAY = "2030-03-04", "2030-03-05"
WRONG_RUNS = "the wrong runs took place"
LATE_RECORD = "a former holder recorded its run"
# Replaces `now()`, so that the test doesn't depend on the time of day.
CLOCK = """
    CREATE TABLE clock AS SELECT now() AS time;
    CREATE FUNCTION now() RETURNS timestamptz LANGUAGE sql AS 'SELECT time FROM clock';
    ALTER ROLE shop SET search_path = public, pg_catalog
"""
# Logs its day, and then runs the file `once` if there is one.
JOB = """#!/bin/sh
echo "$1" >>journal
if [ -e once ]; then mv once used && . ./used; fi
"""


class Shop:
    """The hosts' home directory and database."""

    def __init__(self, home: pathlib.Path, database: Any, address: str) -> None:
        self.home = home
        self.database = database
        *settings, line = CRONTAB.replace("locks.example", address).splitlines()
        assert "%" not in line, "cron ends the command there"
        program, arguments = line.split(maxsplit=6)[-2:]
        assert program == "/usr/bin/ticketing", "cron doesn't have the user's PATH"
        self.line = f"ticketing {self.localised(arguments)}"
        self.environment = dict(setting.split("=", 1) for setting in settings)
        self.environment |= {"PATH": os.environ["PATH"], "PGHOST": database.info.host}

    def localised(self, text: str) -> str:
        return text.replace("/opt/shop", str(self.home))

    def reset(self, script: str) -> None:
        """Install the scripts, forget all runs, and set the clock to the start of `DAY`."""
        for name, text in ("daily.sh", self.localised(script)), ("report.sh", JOB):
            (self.home / name).write_text(text)
            (self.home / name).chmod(0o755)
        (self.home / "journal").write_text("")
        self.database.execute("TRUNCATE runs")
        self.set_clock(f"{DAY} 02:00Z")

    def set_clock(self, moment: str) -> None:
        self.database.execute("UPDATE clock SET time = %s", (moment,))

    def in_next_run(self, commands: str) -> None:
        (self.home / "once").write_text(commands)

    def start(self, command: str, **variables: str) -> subprocess.Popen[bytes]:
        """Start a command as cron would."""
        command = f"logger() {{ cat >>cron.log; }}; {command}"
        environment = self.environment | variables
        return subprocess.Popen(["sh", "-c", command], cwd=self.home, env=environment)

    def run_script(self, token: int, **variables: str) -> int:
        """Run the script as the holder of a token, and return its exit code."""
        command = f"TICKETING_FENCING_TOKEN={token} ./daily.sh 2>>cron.log >&2"
        return self.start(command, **variables).wait(PATIENCE_SECONDS)

    def runs(self) -> list[str]:
        return (self.home / "journal").read_text().split()

    def days_done(self) -> list[str]:
        return [day for (day,) in self.database.execute("SELECT day FROM runs WHERE done")]


def check_days(shop: Shop, script: str) -> None:
    shop.reset(script)
    assert shop.run_script(1, PGTZ="Pacific/Honolulu", PGDATESTYLE="German") == 0
    shop.set_clock(f"{NEXT_DAY} 01:59Z")
    assert shop.run_script(2, PGTZ="Asia/Tokyo") == 0
    assert shop.runs() == [DAY], WRONG_RUNS

    # A run that ends after the next day has begun still counts for its own day.
    shop.reset(script)
    shop.in_next_run("psql -XqAtc \"UPDATE clock SET time = time + interval '1 day'\"")
    assert shop.run_script(1) == 0
    assert shop.days_done() == [DAY]
    assert shop.run_script(2) == 0
    assert shop.runs() == [DAY, NEXT_DAY], WRONG_RUNS


def check_failures(shop: Shop, script: str) -> None:
    shop.reset(script)
    assert shop.run_script(1, PGDATABASE="missing") != 0, "a database error is no skipped run"
    for token, failure in enumerate(("exit 3", "kill -KILL $PPID"), 2):
        shop.in_next_run(failure)
        shop.run_script(token)

    assert shop.run_script(4) == 0
    assert shop.runs() == [DAY] * 3, WRONG_RUNS
    assert shop.days_done() == [DAY]


def check_former_holder(shop: Shop, script: str) -> None:
    """While the first holder is in its job, the second claims the day and fails."""
    shop.reset(script)
    shop.in_next_run("echo 'exit 3' >once; ! TICKETING_FENCING_TOKEN=2 ./daily.sh")
    assert shop.run_script(1) != 0, LATE_RECORD
    assert shop.days_done() == [], LATE_RECORD

    shop.run_script(1)
    assert shop.runs() == [DAY] * 2, WRONG_RUNS


def check_script(shop: Shop) -> None:
    for check, control in (
        (check_days, Control("NOT runs.done AND ", "", WRONG_RUNS)),
        (check_days, Control(" AT TIME ZONE 'UTC'", "", WRONG_RUNS)),
        (check_failures, Control('report.sh "$day"', 'report.sh "$day" || :', WRONG_RUNS)),
        (check_former_holder, Control(" AND fence = $token", "", LATE_RECORD)),
        (check_former_holder, Control(" AND runs.fence <= $token", "", WRONG_RUNS)),
    ):
        check(shop, SCRIPT)
        with control.breaking(SCRIPT) as script:
            check(shop, script)


def prepare_server(home: pathlib.Path, address: str) -> dict[str, str]:
    """Create the files of docs/src/systemd.md, and return the server's settings."""
    command = ["ticketing-server", "certificates", "--hosts", address, "--out", home / "tls"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    access = home / "ticketing-access"
    access.mkdir()
    shutil.copy(home / "tls/ca.pem", access)
    (access / "token").write_text(secrets.token_hex())
    init(home / "state")

    return {
        "TICKETING_LISTEN": address,
        "TICKETING_ADMIN_SOCKET": f"{home}/admin",
        "TICKETING_STATE_DIR": f"{home}/state",
        "TICKETING_TOKEN_FILE": f"{access}/token",
        "TICKETING_TLS_CERT": f"{home}/tls/slot-0/cert.pem",
        "TICKETING_TLS_KEY": f"{home}/tls/slot-0/key.pem",
        "TICKETING_DURABLE": "true",
        "TICKETING_LONG_HOLDS": "true",
    }


def check_crontab(shop: Shop, processes: Any, address: str) -> None:
    settings = prepare_server(shop.home, address)
    outage_end = time.monotonic() + OUTAGE_SECONDS
    hosts = [shop.start(shop.line) for _ in range(2)]
    try:
        check_script(shop)  # This needs no lock server, so it fills the outage.
        shop.reset(SCRIPT)
        shop.in_next_run("exit 3")
        time.sleep(max(0, outage_end - time.monotonic()))
    finally:
        processes.start("server", "ticketing-server", **settings)
        for host in hosts:
            host.wait(PATIENCE_SECONDS)
    assert shop.runs() == [DAY] * 2, "one run fails, and the other host repeats it"
    assert shop.days_done() == [DAY]

    for host in [shop.start(shop.line) for _ in hosts]:
        host.wait(PATIENCE_SECONDS)
    assert shop.runs() == [DAY] * 2, "later calls skip the job"


def main() -> None:
    with postgresql() as url, temporary_processes() as processes:
        with psycopg.connect(url, autocommit=True) as database:
            database.execute("CREATE DATABASE shop")
        with psycopg.connect(url, dbname="shop", autocommit=True) as database:
            database.execute(TABLE + CLOCK)
            address = free_address()
            check_crontab(Shop(processes.directory, database, address), processes, address)
    print("daily job: it succeeds once, after an outage and a failed run")


main()
