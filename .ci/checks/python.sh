#!/usr/bin/env bash
# Builds, lints and tests the Python client, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
cd clients/python
../../.ci/install/python.sh
export PATH="${CI_TOOLS:-$PWD/../../target/ci-tools}/python/bin:$PROGRAMS:$PATH"
packages=$(mktemp --directory)
trap 'rm -rf "$packages"' EXIT

ruff check --config pyproject.toml . ../scripts
ruff format --check --config pyproject.toml . ../scripts
mypy
scripts/public-api.sh
python -m build --no-isolation --outdir "$packages" >/dev/null
pytest
../scripts/run_examples.py . adapters/README.md
../../tests/compatibility/released_examples.py . README.md adapters/README.md
