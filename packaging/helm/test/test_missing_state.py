"""A single server on an empty volume waits for the old leases, and otherwise keeps its locks."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import handbook
from clients import url_of_notes
from commands import PATIENCE_SECONDS, REPOSITORY, SCRATCH, CommandError, eventually, run
from kubelet import Kubelet
from pod import Pod
from test_released import released_chart

POD = "ticketing-0"
WAIT_SECONDS = 282
FORM = """
const { parts } = require(process.argv[1]).results("kubernetes", Number(process.argv[2]));
console.log(parts[0].text);
"""


def visit_form(count: int = 1) -> str:
    """Return the script of a new visit to the deployment form."""
    module = REPOSITORY / "docs/deployment-form/test/handbook.cjs"
    return run("node --eval", FORM, module, count)


def hold(kubelet: Kubelet) -> int:
    """Keep the key `seat` from all others for the longest lease, and return its fencing token."""
    command = "ticketing lock seat --hold-min 250s --url"
    printing = ["--", "printenv", "TICKETING_FENCING_TOKEN"]
    return int(eventually(lambda: run(command, url_of_notes(kubelet), *printing), CommandError))


def assert_held(kubelet: Kubelet) -> None:
    pod = kubelet.pods[POD]
    eventually(lambda: pod.passes("readinessProbe"))
    assert "seat#min" in pod.execute("locks")


def next_pod(kubelet: Kubelet, old: Pod | None = None) -> Pod:
    return eventually(lambda: (pod := kubelet.pods.get(POD)) is not old and pod)


def assert_waits(pod: Pod) -> None:
    """The server is not ready, but no probe would end it."""

    def is_waiting() -> bool:
        with pytest.raises(CommandError) as failure:
            pod.execute("status")
        return "waiting_for the predecessor's leases" in str(failure.value)

    eventually(is_waiting)
    assert pod.passes("startupProbe")
    assert pod.passes("livenessProbe")
    assert not pod.passes("readinessProbe")


def replace_volume(kubelet: Kubelet) -> Pod:
    old = kubelet.pods[POD]
    handbook.follow(handbook.REPLACE_SINGLE_VOLUME)
    new = next_pod(kubelet, old)
    assert new.claims != old.claims
    return new


def restart(kubelet: Kubelet, *command: str | Path) -> None:
    """Stop the pod's process, run a command, and wait until the next process has been started."""
    pod = kubelet.pods[POD]
    with kubelet.paused():
        process = pod.process
        process.terminate()
        process.wait()
        run(*command)
    eventually(lambda: pod.process is not process)


def test_the_first_installation_and_a_lost_volume_wait_and_then_grant(kubelet: Kubelet) -> None:
    patience = {"timeout": WAIT_SECONDS + PATIENCE_SECONDS}
    with ThreadPoolExecutor(1) as pool:
        steps = [handbook.CREATE_TOKENS, handbook.INSTALL_SINGLE]
        installed = pool.submit(handbook.follow, *steps, **patience)
        assert_waits(next_pod(kubelet))
        assert f"ready after {WAIT_SECONDS} s" in installed.result()
    assert kubelet.pods[POD].passes("readinessProbe")

    before = hold(kubelet)
    lost = time.monotonic()
    pod = replace_volume(kubelet)
    assert_waits(pod)
    with pytest.raises(CommandError, match="leases"):
        run("ticketing lock seat --wait 1s --url", url_of_notes(kubelet), "--", "true")

    handbook.follow(handbook.WAIT, **patience)
    assert time.monotonic() - lost > WAIT_SECONDS - 1
    assert hold(kubelet) > before


@pytest.mark.parametrize("value", ["grant", "refuse"])
def test_a_lost_volume_waits_once_another_value_is_changed(kubelet: Kubelet, value: str) -> None:
    handbook.follow(handbook.CREATE_TOKENS, handbook.CREATE_SINGLE_VALUES)
    handbook.add_values(f"onMissingState: {value}\n")
    handbook.follow(handbook.INSTALL)
    next_pod(kubelet)

    # The upgrade must not depend on a pod that works.
    with kubelet.paused():
        handbook.follow(f"{handbook.UPGRADE_WITHOUT_FILE} --set onMissingState=wait")
        old = kubelet.pods[POD]
        handbook.follow(handbook.REPLACE_SINGLE_VOLUME, " --wait=false")
    new = next_pod(kubelet, old)
    assert new.claims != old.claims
    assert_waits(new)


def test_an_upgrade_with_reused_values_and_a_missed_mount_lose_no_lock(kubelet: Kubelet) -> None:
    handbook.follow(handbook.CREATE_TOKENS, handbook.CREATE_SINGLE_VALUES)
    handbook.add_values(handbook.SKIP_WAIT)
    run("helm install ticketing --values ticketing.yaml", released_chart(Path.cwd()))
    old = next_pod(kubelet)
    hold(kubelet)

    handbook.follow(f"{handbook.UPGRADE_WITHOUT_FILE} --set onMissingState=wait")
    pod = next_pod(kubelet, old)
    assert_held(kubelet)

    mount_point = pod.path("/var/lib/ticketing")
    empty = SCRATCH / f"empty-{pod.address}"
    empty.mkdir()
    empty.chmod(0o777)
    restart(kubelet, "mount --bind", empty, mount_point)
    assert_waits(pod)

    restart(kubelet, "umount", mount_point)
    assert_held(kubelet)


def test_the_form_waits_on_an_empty_volume_and_keeps_its_secrets(kubelet: Kubelet) -> None:
    script = visit_form()
    handbook.follow(script)
    assert_waits(next_pod(kubelet))

    before = kubelet.objects("secrets")
    with pytest.raises(CommandError, match="AlreadyExists"):
        handbook.follow(script)
    for count in 1, 3:
        with pytest.raises(CommandError, match="Nothing was changed"):
            handbook.follow(visit_form(count))
    assert kubelet.objects("secrets") == before

    assert_waits(replace_volume(kubelet))
