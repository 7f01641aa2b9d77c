"""Pastes the blocks of runbooks.md for a lost server, a lost node and a forced recovery."""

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
RESTORE, PRINT_TOKEN, PREPARE, PACK, UNPACK, CERTIFY, JOIN, STOP, PERMIT, START, LOOK, WAIT = BLOCKS
SYSTEMD = (REPOSITORY / "docs" / "src" / "systemd.md").read_text()
_, *CONFIGURE, INIT, ENABLE = re.findall(r"```sh\n([^`]*)```", SYSTEMD)[:6]
(SAVE,) = re.findall(r"runbooks\.py -->\n```sh\n([^`]*)```", SYSTEMD)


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


def replace_single_server(is_long: bool) -> None:
    """Neither machine has the name in the certificate, so the token's check can't rely on it."""
    old = Machine(0)
    for block in (*CONFIGURE, INIT, ENABLE, SAVE):
        old.paste(block)
    old_token = int(old.paste(PRINT_TOKEN))
    assert (old.home / "settings.tar").stat().st_mode & 0o077 == 0, "other users can read the keys"

    new = Machine(1)
    shutil.move(old.home / "settings.tar", new.home)
    old.lose()
    for block in (RESTORE, INIT.replace(" init ", " init --wait "), START):
        new.paste(block)
    check_waiting(new, "the predecessor's leases")

    if is_long:
        new.paste(WAIT, RECOVERY_SECONDS + PATIENCE_SECONDS)
        assert int(new.paste(PRINT_TOKEN)) > old_token
    new.lose()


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
    replace_single_server(is_long="--long" in sys.argv)
    with tempfile.TemporaryDirectory() as work:
        main(Path(work), is_long="--long" in sys.argv)
