#!/usr/bin/env bash
# Builds, lints and tests the Python client, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/.."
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
# Each page gets new servers, because the minimum hold of its job would skip the next page's job.
for page in adapters/README.md tests/released/*.md; do
  ../scripts/run_examples.py . "$page"
done
