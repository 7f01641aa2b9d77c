#!/usr/bin/env bash
# Tests the Helm chart: what it renders and refuses, and real servers below a real control plane of Kubernetes.
# Arguments go to pytest.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/helm.sh
. .ci/lib/programs.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}"
export PATH="$PROGRAMS:$tools/helm/current/bin:$tools/kubernetes-schemas/bin:$PATH"

cd packaging/helm/test
ruff check --no-cache
ruff format --no-cache --check
# No packet leaves these namespaces, and no process or mount outlives them. The user's own Kubernetes settings stay outside.
unshare --net --pid --mount-proc --kill-child env --ignore-environment PATH="$PATH" python -B -m pytest "$@"
