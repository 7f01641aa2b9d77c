"""A parent chart uses ours twice, so the objects of both have the same release in their labels."""

import json
import re
import shutil
from pathlib import Path

import pytest
import yaml

import handbook
from commands import CHART, CommandError, eventually, run
from kubelet import Kubelet

pytestmark = pytest.mark.usefixtures("namespace")

NAMES = ["ticketing", "other"]


def write_parent(values: str) -> None:
    shutil.rmtree("parent", ignore_errors=True)
    shutil.copytree(CHART, "parent/charts/ticketing")

    uses = [
        {"name": "ticketing", "version": "*", "alias": name, "condition": f"{name}.enabled"}
        for name in NAMES
    ]
    parent = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": uses}
    Path("parent/Chart.yaml").write_text(json.dumps(parent))

    shared = yaml.safe_load((Path(__file__).parent / f"values/{values}.yaml").read_text())
    both = {name: {**shared, "fullnameOverride": name} for name in NAMES}
    Path("parent/values.yaml").write_text(json.dumps(both))


def objects(kind: str) -> dict[str, dict]:
    items = json.loads(run("kubectl get --output json", kind))["items"]
    return {item["metadata"]["name"]: item for item in items}


def install_clusters() -> None:
    write_parent("three")
    run("helm install ticketing parent")
    eventually(lambda: len(objects("pods")) == 6)


def test_each_service_has_only_its_own_server(kubelet: Kubelet) -> None:
    def routes() -> set[tuple[str, str]]:
        return {(service, each["targetRef"]["name"]) for each, service in kubelet.endpoints()}

    write_parent("single")
    handbook.follow(handbook.CREATE_TOKENS.replace("ticketing-tokens", "tokens"))
    run("helm install ticketing parent")
    eventually(lambda: routes() >= {(name, f"{name}-0") for name in NAMES})
    assert len(routes()) == len(NAMES)


@pytest.mark.parametrize("helm", ["helm", "helm3"])
def test_an_upgrade_changes_no_name_or_identity(helm: str) -> None:
    write_parent("three")
    run(f"{helm} install ticketing parent")
    upgrade = f"{helm} upgrade ticketing parent --set"

    run(upgrade, "other.nameCacheSeconds=60")
    with pytest.raises(CommandError, match=r"keep other and ticketing.*a separate release"):
        run(upgrade, "other.fullnameOverride=renamed")
    with pytest.raises(CommandError, match="an upgrade cannot change 3-nodes-plain"):
        run(upgrade, "other.replicas=5")

    # Under a parent, these steps replace `helm uninstall` and `helm install`.
    run(upgrade, "ticketing.enabled=false,other.enabled=false")
    run(upgrade, "other.replicas=5")


def test_each_disruption_budget_counts_only_its_own_cluster() -> None:
    def counts() -> list[int]:
        return [budget["status"]["expectedPods"] for budget in objects("pdb").values()]

    install_clusters()
    eventually(lambda: all(counts()))
    assert counts() == [3, 3]


def test_each_monitor_keeps_only_its_own_servers() -> None:
    write_parent("five-with-everything")
    rendered = yaml.safe_load_all(run("helm template ticketing parent"))
    monitors = {
        each["metadata"]["name"]: each for each in rendered if each["kind"] == "ServiceMonitor"
    }
    targets = [f"{service};{pod}-4" for service in NAMES for pod in NAMES]

    for name in NAMES:
        rules = monitors[name]["spec"]["endpoints"][0]["relabelings"]
        (kept,) = (rule["regex"] for rule in rules if rule["action"] == "keep")
        assert [each for each in targets if re.fullmatch(kept, each)] == [f"{name};{name}-4"]


def test_the_handbook_deletes_nothing_else_of_the_release() -> None:
    install_clusters()
    for command in handbook.DELETE_VOLUMES, handbook.REPLACE_PODS:
        deleted = handbook.follow(command, " --dry-run=server --output name").split()
        pods = [re.sub(".*/(state-)?", "", each) for each in deleted]
        assert pods == ["ticketing-0", "ticketing-1", "ticketing-2"]
