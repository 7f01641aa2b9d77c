#!/usr/bin/env bash
# Tests the Helm chart: what it renders and refuses, and real servers below a real control plane of Kubernetes.
# Arguments go to pytest.
set -euo pipefail
cd "$(dirname "$0")/.."

packages="iproute2 openssl python3-venv"
dpkg -s $packages >/dev/null 2>&1 || { apt-get update -qq && apt-get install -y -qq --no-install-recommends $packages; }
tools="${CI_TOOLS:-$PWD/target/ci-tools}/helm"
[ -e "$tools/complete" ] || {
  command -v micromamba >/dev/null || { echo "micromamba is missing; install it, to get Helm and Kubernetes" >&2; exit 1; }
  rm -rf "$tools"
  micromamba create --quiet --yes --channel conda-forge --prefix "$tools/current" \
    etcd=3.4.16 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 kubernetes-server=1.34.3
  micromamba create --quiet --yes --channel conda-forge --prefix "$tools/previous" kubernetes-helm=3.19.0
  ln -s ../../previous/bin/helm "$tools/current/bin/helm3"
  python3 -m venv "$tools/python"
  "$tools/python/bin/pip" install --quiet kubernetes-validate==1.37.0 pydantic==2.14.4 pytest==8.4.2 pyyaml==6.0.5 ruff==0.14.0 \
    cloudcoil==0.6.0 cloudcoil.models.cert-manager==1.17.1.0 cloudcoil.models.prometheus-operator==0.80.1.0
  touch "$tools/complete"
}
cargo build --locked --quiet --bin ticketing-server --bin ticketing
export PATH="$PWD/target/debug:$tools/current/bin:$tools/python/bin:$PATH"

cd packaging/helm/test
ruff check --no-cache
ruff format --no-cache --check
# No packet leaves these namespaces, and no process or mount outlives them. The user's own Kubernetes settings stay outside.
unshare --net --pid --mount-proc --kill-child env --ignore-environment PATH="$PATH" python -B -m pytest "$@"
