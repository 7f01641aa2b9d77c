#!/usr/bin/env bash
# Checks that programs and scripts still work which were written against the last release's Rust client, server or command line,
# and that we have what every release stored.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/compatibility.sh
. .ci/lib/programs.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}/python/bin"
PATH="${CI_TOOLS:-$PWD/target/ci-tools}/bin:$PATH"
export CONFORMANCE_SERVER="$PROGRAMS/ticketing-server"

"$tools/ruff" check --no-cache tests/compatibility
"$tools/ruff" format --no-cache --check tests/compatibility
MYPYPATH=clients/python/src "$tools/mypy" --strict --cache-dir=/dev/null tests/compatibility
python3 -B tests/compatibility/releases.py
python3 -B tests/compatibility/test_releases.py
python3 -B tests/compatibility/test_released_examples.py
tests/compatibility/api.sh
tests/compatibility/released_examples.py . crates/client/README.md
