#!/usr/bin/env bash
# Runs random programs on Lock, AsyncLock and redlock against a rival: .ci/checks/promises.sh [--seed FIRST] [--count N] [--only SEED]
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
.ci/install/promises.sh
export PATH="${CI_TOOLS:-$PWD/target/ci-tools}/python/bin:$PROGRAMS:$PATH"
imports="$PWD/clients/python/src:$PWD/clients/python/tests"
cd tests/promises

# The `javascript` check lints the player for redlock.
ruff check --no-cache
ruff format --no-cache --check
MYPYPATH=$imports mypy --strict --cache-dir=/dev/null .
pytest --quiet -p no:cacheprovider

PYTHONPATH=$imports python run.py "$@"
