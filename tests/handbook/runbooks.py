"""Pastes the blocks of runbooks.md for a lost node and for a forced recovery into a TLS cluster."""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import ticketing
from machines import Machine, host, prepare_site
from servers import PATIENCE_SECONDS, REPOSITORY, SLOTS, eventually

LEASE_SECONDS = 250
RECOVERY_SECONDS = 282

PAGE = (REPOSITORY / "docs" / "src" / "runbooks.md").read_text()
BLOCKS = re.findall(r"runbooks\.py -->\n```sh\n([^`]*)```", PAGE)
PREPARE, PACK, UNPACK, CERTIFY, JOIN, STOP, PERMIT, START, LOOK, WAIT = BLOCKS


def first_start(slot: int, kept: Path) -> Machine:
    """Set a node up from the folder of `cluster new`, with the paths of the deployment form."""
    machine = Machine(slot)
    machine.receive(kept / f"slot-{slot}")
    machine.paste(rf"""
        sudo sh -c 'install -m 640 -g ticketing slot-{slot}/* /etc/ticketing'
        sudo mv /etc/ticketing/node.env /etc/ticketing/server.env
        sudo sed -Ei 's,_(FILE|CERT|KEY|CA)=,&/etc/ticketing/,' /etc/ticketing/server.env
        sudo systemctl start ticketing-server
    """)
    return machine


def replacement(slot: int, survivor: Machine, kept: Path) -> Machine:
    """Take steps 1 to 4 of "Replace a node"."""
    machine = Machine(slot)
    machine.paste(PREPARE)
    survivor.paste(PACK)
    archive = survivor.home / "settings.tar"
    assert archive.stat().st_mode & 0o077 == 0, "other users can read the tokens"
    assert b"PRIVATE KEY" not in archive.read_bytes()
    shutil.move(archive, machine.home)
    machine.receive(kept / f"slot-{slot}")
    for block in (UNPACK, CERTIFY):
        machine.paste(f"SLOT={slot}\n{block}")
    return machine


def check_waiting(machine: Machine, reason: str) -> None:
    """Step 4 of "Begin again" shows this reason."""
    line = machine.paste(LOOK)
    assert reason in line, line


def begin_again(machines: list[Machine]) -> None:
    """Take steps 1 to 3 of "Begin again"."""
    for block in (STOP, PERMIT, START):
        for machine in machines:
            machine.paste(block)


def main(directory: Path, is_long: bool) -> None:
    slots = ",".join(f"{host(slot)}:5225" for slot in SLOTS)
    command = ["ticketing-server", "cluster", "new", "--tls", "--slots", slots]
    subprocess.run(command, cwd=directory, check=True, capture_output=True)
    kept = directory / "ticketing-cluster"
    machines = [first_start(slot, kept) for slot in SLOTS]
    for machine in machines:
        machine.paste(WAIT)

    with ticketing.Broker.from_url((kept / "url").read_text().strip()) as broker:
        old = broker.acquire("held", wait=PATIENCE_SECONDS, lease=LEASE_SECONDS)
        machines[2].lose()
        survivor = replacement(2, machines[0], kept)
        survivor.paste(JOIN)
        assert str(old.token) in survivor.paste("sudo ticketing-server locks held")
        eventually(old.release)

        for machine in machines[:2]:
            machine.lose()
        machines = [*(replacement(slot, survivor, kept) for slot in SLOTS[:2]), survivor]
        begin_again(machines)
        for machine in machines:
            eventually(check_waiting, machine, "the leases from before a crash")

        if is_long:
            survivor.paste(WAIT, RECOVERY_SECONDS + PATIENCE_SECONDS)
            with broker.acquire("held", wait=PATIENCE_SECONDS, lease=LEASE_SECONDS) as new:
                assert new.token > old.token


if __name__ == "__main__":
    prepare_site()
    with tempfile.TemporaryDirectory() as work:
        main(Path(work), is_long="--long" in sys.argv)
