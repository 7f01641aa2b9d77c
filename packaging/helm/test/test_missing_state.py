"""A single server that is set to refuse never grants on an empty volume."""

import json
import os
import signal
import subprocess

import pytest

import handbook
from clients import url_of_notes
from commands import REPOSITORY, SCRATCH, CommandError, eventually, run

POD = "ticketing-0"
FORM = """
const { plan, parts } = require(process.argv[1]).results("kubernetes", Number(process.argv[2]));
console.log(JSON.stringify([parts[0].text, plan.secrets.token]));
"""


def visit_form(count=1):
    """Return the script of a new visit to the deployment form, and its client token."""
    module = REPOSITORY / "docs/deployment-form/test/handbook.cjs"
    return json.loads(run("node --eval", FORM, module, count))


def locks(kubelet):
    return eventually(lambda: kubelet.pods[POD].execute("locks"), (CommandError, KeyError))


def hold(url):
    eventually(
        lambda: not run("ticketing lock seat --hold-min 250s --url", url, "--", "true"),
        CommandError,
    )


def restart(kubelet):
    """Wait until a new process of the pod has been started."""
    pod = kubelet.pods[POD]
    process = pod.process
    eventually(lambda: pod.process is not process)
    return pod.process


def miss_two_mounts(kubelet):
    """Put an empty directory in place of the volume while the server restarts."""
    pod = kubelet.pods[POD]
    mount_point = pod.path("/var/lib/ticketing")
    empty = SCRATCH / f"empty-{pod.address}"
    empty.mkdir()
    empty.chmod(0o777)

    with kubelet.paused():
        pod.process.terminate()
        pod.process.wait()
        run("mount --bind", empty, mount_point)
    for _ in range(2):
        assert restart(kubelet).wait() == 1
    assert not os.listdir(empty)

    with kubelet.paused():
        pod.process.wait()
        run("umount", mount_point)
    assert "seat#min" in locks(kubelet)


def replace_volume(kubelet):
    """The pod must refuse its new volume."""
    old = kubelet.pods[POD]
    handbook.follow(handbook.REPLACE_VOLUME.replace("ticketing-1", POD))
    eventually(lambda: kubelet.pods.get(POD, old).claims != old.claims)
    assert restart(kubelet).wait() == 1


def assert_waits(kubelet):
    def is_waiting():
        try:
            kubelet.pods[POD].execute("status")
        except CommandError as error:
            return "waiting_for the predecessor's leases" in str(error)

    eventually(is_waiting, KeyError)


def test_the_chart_refuses_an_empty_volume_and_can_wait_instead(kubelet):
    handbook.follow(handbook.CREATE_TOKENS, handbook.INSTALL_SINGLE, handbook.WAIT)
    first = kubelet.pods[POD]
    handbook.add_values("onMissingState: refuse\n")
    handbook.follow(handbook.UPGRADE)
    eventually(lambda: kubelet.pods.get(POD, first) is not first)
    handbook.follow(handbook.WAIT)
    hold(url_of_notes(kubelet))

    miss_two_mounts(kubelet)
    replace_volume(kubelet)
    with pytest.raises(CommandError, match="timed out"):
        run("kubectl rollout status statefulset/ticketing --timeout 3s")
    handbook.follow(handbook.START_WITH_WAIT)
    assert_waits(kubelet)

    waiting = kubelet.pods[POD]
    handbook.follow(handbook.START_WITH_WAIT.replace("=wait", "=refuse"))
    eventually(lambda: kubelet.pods.get(POD, waiting) is not waiting)
    assert_waits(kubelet)


def test_the_form_refuses_an_empty_volume_and_keeps_its_secrets(kubelet):
    script, token = visit_form()
    handbook.follow(script)
    assert kubelet.objects("configmaps")["ticketing"]["data"] == {"on-missing-state": "refuse"}
    hold(f"ticketing://{token}@{kubelet.pods[POD].address}")

    before = [kubelet.objects(kind) for kind in ["secrets", "configmaps"]]
    handbook.follow(script)
    for count in 1, 3:
        with pytest.raises(CommandError, match="Nothing was changed"):
            handbook.follow(visit_form(count)[0])
    assert [kubelet.objects(kind) for kind in ["secrets", "configmaps"]] == before

    miss_two_mounts(kubelet)
    replace_volume(kubelet)
    change = {"data": {"on-missing-state": "wait"}}
    run("kubectl patch configmap ticketing --patch", json.dumps(change))
    assert_waits(kubelet)


def test_an_interrupted_script_of_the_form_ends_with_refuse(namespace):
    # Without a kubelet, the script waits for the pod.
    paste = subprocess.Popen(["sh", "-c", visit_form()[0]], start_new_session=True)
    setting = "kubectl get configmap ticketing --output jsonpath={.data.on-missing-state}"
    try:
        eventually(lambda: run("kubectl get statefulset ticketing"), CommandError)
        assert run(setting) == "grant"
        os.killpg(paste.pid, signal.SIGINT)
        eventually(lambda: run(setting) == "refuse")
    finally:
        os.killpg(paste.pid, signal.SIGKILL)
        paste.wait()
