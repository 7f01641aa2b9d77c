"""Plants bugs in copies of the Python client, and checks that a scenario catches each one.

The arguments are the command that runs the scenarios, such as `cargo xtask conformance`.
"""

import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

CLIENT = Path(__file__).resolve().parents[2] / "clients/python"
BUG_COUNT_AT_ONCE = 4


class Bug(NamedTuple):
    name: str
    file: str
    right: str
    wrong: str
    scenario: str
    #: Part of the scenario's failure, so that a client that is merely broken doesn't count.
    failure: str


BUGS = [
    Bug(
        name="hangs up before the TLS handshake",
        file="_backends/transport.py",
        right="self._incoming = ssl.MemoryBIO()",
        wrong="raise OSError",
        scenario="tls/wrong-ca-1.3",
        failure="closed without a byte",
    ),
    Bug(
        name="checks no certificate",
        file="_config/tls.py",
        right="context.verify_flags &= ~ssl.VERIFY_X509_STRICT",
        wrong="context.check_hostname, context.verify_mode = False, ssl.CERT_NONE",
        scenario="tls/wrong-ca-1.3",
        failure="expected a refused certificate; seen it sent",
    ),
    Bug(
        name="accepts a leader outside the cluster",
        file="_wire.py",
        right="value >= voters",
        wrong="value > voters",
        scenario="correlation/invalid-value-reply-015",
        failure="expected withdrawal of request",
    ),
    Bug(
        name="skips replies with an unknown id",
        file="_core/session.py",
        right='raise wire.ProtocolError("reply to an unknown or answered request id")',
        wrong="continue",
        scenario="correlation/invalid-correlation-002",
        failure="expected only connection",
    ),
    Bug(
        name="ignores the leader in a redirect",
        file="_core/router.py",
        right="if op in (wire.LEADER, wire.MOVED):",
        wrong="if op == wire.LEADER:",
        scenario="routing/leader-from-M",
        failure="expected slot after M",
    ),
    Bug(
        name="counts a lease from the answer to a probe",
        file="_core/session.py",
        right="self.owed_count -= 1",
        wrong="self.owed_count -= 1; import time; sent = (time.monotonic(), sent[1])",
        scenario="lease/from-probe",
        failure="of the lease left",
    ),
]


def plant(bug: Bug, copy: Path) -> None:
    shutil.copytree(CLIENT / "src", copy / "src", ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(CLIENT / "driver.py", copy)

    path = copy / "src/ticketing" / bug.file
    source = path.read_text()
    if source.count(bug.right) != 1:
        sys.exit(f"{bug.file} must contain `{bug.right}` once; update that bug in {__file__}")
    path.write_text(source.replace(bug.right, bug.wrong))


def report_of(bug: Bug) -> str:
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder)
        plant(bug, copy)

        driver = shlex.join([sys.executable, str(copy / "driver.py"), "blocking"])
        drivers = copy / "drivers.txt"
        drivers.write_text(f"python-blocking\ttrue\t{driver}\n")

        command = [*sys.argv[1:], "--drivers", str(drivers), "--scenario", bug.scenario]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        return result.stderr + result.stdout


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)

    with ThreadPoolExecutor(BUG_COUNT_AT_ONCE) as pool:
        reports = list(pool.map(report_of, BUGS))

    missed = []
    for bug, report in zip(BUGS, reports, strict=True):
        if f"FAIL {bug.scenario}: " in report and bug.failure in report:
            print(f"{bug.scenario} catches a client that {bug.name}")
        else:
            missed.append(f"FAIL: no `{bug.failure}` for a client that {bug.name}:\n{report}")
    if missed:
        sys.exit("\n".join(missed))


if __name__ == "__main__":
    main()
