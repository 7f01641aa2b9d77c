"""Database servers for the tests of documents: reached by a socket, and gone after the block."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

STOP_SECONDS_MAX = 60


@contextlib.contextmanager
def postgresql():
    """Start PostgreSQL and give its URL. It refuses to run as root: then it runs as postgres."""
    found = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    programs = found[-1].parent if found else pathlib.Path(shutil.which("initdb")).parent
    user = {"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {}
    with tempfile.TemporaryDirectory(prefix="postgresql-") as directory:
        if user:
            shutil.chown(directory, **user)
        data = f"{directory}/data"
        create = [programs / "initdb", "-D", data, "-U", "shop", "--auth=trust", "--no-sync"]
        serve = [programs / "postgres", "-D", data, "-h", "", "-k", directory]
        ready = [programs / "pg_isready", "-h", directory]
        with running(directory, create, serve, ready, **user):
            yield f"postgresql://shop@/postgres?host={directory}"


@contextlib.contextmanager
def mysql():
    """Start MariaDB, which Debian has in the place of MySQL, and give the path of its socket."""
    with tempfile.TemporaryDirectory(prefix="mysql-") as directory:
        data, socket = f"--datadir={directory}/data", f"{directory}/socket"
        user = ["--user=root"] if os.geteuid() == 0 else []
        create = ["mariadb-install-db", "--no-defaults", data, *user]
        serve = [
            "mariadbd",
            "--no-defaults",
            data,
            *user,
            "--skip-networking",
            "--skip-grant-tables",
        ]
        ready = ["mariadb-admin", "--no-defaults", f"--socket={socket}", "ping"]
        with running(directory, create, [*serve, f"--socket={socket}"], ready):
            yield socket


@contextlib.contextmanager
def running(directory, create, serve, ready, **user):
    """Create a database, serve it, and wait until the command `ready` succeeds."""
    log = pathlib.Path(directory, "log")
    with log.open("w") as output:
        to_log = {"stdout": output, "stderr": output, "cwd": directory}
        if subprocess.run(create, **to_log, **user).returncode:
            sys.exit(log.read_text())
        server = subprocess.Popen(serve, **to_log, **user)
        try:
            while subprocess.run(ready, **to_log).returncode:
                if server.poll() is not None:
                    sys.exit(log.read_text())
                time.sleep(0.1)
            yield
        finally:
            server.terminate()
            server.wait(STOP_SECONDS_MAX)
