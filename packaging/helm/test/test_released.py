"""What was installed with the last release's chart can be upgraded with today's."""

import shutil
from pathlib import Path

import yaml

from commands import CHART, REPOSITORY, run

COMMIT = (REPOSITORY / "tests/compatibility/releases.txt").read_text().split()[-2]
#: Kubernetes refuses an upgrade that changes one of these in a StatefulSet.
FIXED_FIELDS = ["podManagementPolicy", "selector", "serviceName", "volumeClaimTemplates"]


def released_chart(folder: Path) -> Path:
    run("git archive --output", folder / "helm.tar", f"{COMMIT}:packaging/helm", cwd=REPOSITORY)
    run("tar -xf helm.tar", cwd=folder)
    return folder / CHART.name


def fixed_fields(chart: Path, values: Path) -> dict[str, object]:
    objects = yaml.safe_load_all(run("helm template shop", chart, "--values", values))
    (found,) = (each for each in objects if each["kind"] == "StatefulSet")
    fields = {field: found["spec"].get(field) for field in FIXED_FIELDS}
    return {"name": found["metadata"]["name"], **fields}


def test_the_values_of_the_last_release_keep_their_stateful_set(tmp_path: Path) -> None:
    released = released_chart(tmp_path)
    # `helm upgrade --reuse-values` replaces the chart's defaults by those of the installed one.
    with_old_defaults = shutil.copytree(CHART, tmp_path / "reused")
    shutil.copy(released / "values.yaml", with_old_defaults)
    for values in (tmp_path / "test/values").iterdir():
        installed = fixed_fields(released, values)
        assert fixed_fields(CHART, values) == installed, values.name
        assert fixed_fields(with_old_defaults, values) == installed, values.name
