"""Gives the tests a control plane, and each of them a namespace that enforces pod security."""

import itertools
import os

import pytest

import network
import operators
from commands import REPOSITORY, SCRATCH, run
from control_plane import ControlPlane, print_logs
from kubelet import Kubelet

_numbers = itertools.count()


@pytest.fixture(scope="session", autouse=True)
def control_plane():
    """It starts while the tests run that do not need it."""
    if os.getpid() != 1:
        pytest.exit(
            "these tests change mounts and the network; run them with .ci/checks/helm.sh", 1
        )
    os.umask(0o022)
    run(f"mount --types tmpfs tmpfs {SCRATCH}")
    os.environ["HOME"] = str(SCRATCH)
    network.create()
    yield ControlPlane()
    print_logs()


@pytest.fixture(scope="session")
def api(control_plane):
    control_plane.wait()
    operators.define_kinds(control_plane)
    return control_plane


@pytest.fixture
def namespace(api, monkeypatch):
    name = f"test-{next(_numbers)}"
    labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ["enforce", "warn"]}
    api.request("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
    run("kubectl config set-context --current --namespace", name)
    checkout = SCRATCH / name
    checkout.mkdir()
    (checkout / "packaging").symlink_to(REPOSITORY / "packaging")
    monkeypatch.chdir(checkout)
    return name


@pytest.fixture
def kubelet(api, namespace):
    kubelet = Kubelet(api, namespace)
    yield kubelet
    kubelet.close()
