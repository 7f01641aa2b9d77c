#!/usr/bin/env bash
# Installs the systems that `cargo xtask bench` compares with. Needs micromamba. Debian's Redis is too old: it has no DELEX.
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/lib/install.sh

conda_forge redis redis-server=8.8.0
conda_forge valkey valkey-server=9.1.0
program etcd etcd-server
