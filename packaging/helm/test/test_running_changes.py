"""Follows the pages about changes under load. No key has two holders, and no holder loses one."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import handbook
import operators
from clients import url_of_notes
from commands import eventually
from load import Load


@pytest.fixture
def load(kubelet):
    with Load() as load:
        yield load


def write_values(replicas):
    if replicas == 1:
        handbook.follow(handbook.CREATE_SINGLE_VALUES)
    else:
        handbook.follow(handbook.CREATE_VALUES)
    handbook.add_values(handbook.SETTINGS)


def begin(kubelet, load, replicas):
    write_values(replicas)
    if replicas == 1:
        handbook.add_values(f"{handbook.SKIP_WAIT}\n")
    handbook.follow(handbook.CREATE_TOKENS, handbook.INSTALL, handbook.WAIT)
    load.begin(url_of_notes(kubelet))


def drain(kubelet, load, step):
    """The step must wait for the long hold, which then ends in order."""
    only_the_hold = re.compile(r"(?s)\nlocks 1\nwaiters 0\n.*\ndraining true\n")
    with ThreadPoolExecutor(1) as pool:
        drained = pool.submit(handbook.follow, step)
        pod = kubelet.pods["ticketing-0"]
        eventually(lambda: drained.done() or only_the_hold.search(pod.execute("status")))
        assert not drained.done(), drained.result()
        assert load.hold.release()
        drained.result()


def volumes(kubelet):
    return {pod.claims["state"] for pod in list(kubelet.pods.values())}


def test_one_server_grows_to_three_and_back(kubelet, load):
    check, drain_step, uninstall, install, wait = handbook.GROWING
    begin(kubelet, load, 1)
    for replicas in 3, 1:
        write_values(replicas)
        handbook.follow(check)
        drain(kubelet, load, drain_step)
        handbook.follow(uninstall)
        assert not kubelet.objects("pods")
        handbook.follow(install, wait)
        assert len(kubelet.pods) == replicas
        load.begin(url_of_notes(kubelet))
    assert load.hold.release()
    load.finish()


def test_each_node_moves_to_a_new_volume(kubelet, load):
    begin(kubelet, load, 3)
    old = volumes(kubelet)
    for name in sorted(kubelet.pods):
        handbook.follow(*(step.replace("ticketing-0", name) for step in handbook.MOVING))
        assert kubelet.pods[name].claims["state"] not in old
        assert kubelet.pods[name].passes("readinessProbe")
        load.expect_grant()
    assert load.hold.release()
    load.finish()


def test_a_single_server_moves_with_its_volume(kubelet, load):
    wait, _, delete_pod = handbook.MOVING
    begin(kubelet, load, 1)
    old = kubelet.pods["ticketing-0"]
    handbook.follow(wait, delete_pod)
    assert kubelet.pods["ticketing-0"] is not old
    load.expect_grant()
    assert load.hold.release()
    load.finish()


def test_tls_between_nodes_is_turned_on_and_all_locks_stay(kubelet, load):
    values, uninstall, install, wait = handbook.PEER_TLS
    begin(kubelet, load, 3)
    handbook.add_values(values)
    handbook.follow(uninstall)
    assert not kubelet.objects("pods")
    handbook.follow(install)
    operators.issue_certificates()
    handbook.follow(wait)
    for pod in kubelet.pods.values():
        assert "TICKETING_PEER_TLS_CA" in pod.environment()
    load.expect_grant()
    assert load.hold.release()
    load.finish()


@pytest.mark.parametrize("replicas", [1, 3])
def test_tls_for_clients_is_turned_on(kubelet, load, replicas):
    values, drain_step, upgrade, cancel = handbook.CLIENT_TLS
    begin(kubelet, load, replicas)
    handbook.add_values(values)
    drain(kubelet, load, drain_step)
    handbook.follow(upgrade)
    operators.issue_certificates()
    handbook.follow(cancel)
    url = url_of_notes(kubelet)
    assert url.startswith("ticketings://")
    load.begin(url)
    assert load.hold.release()
    load.finish()
