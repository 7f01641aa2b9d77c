#!/usr/bin/env bash
# Checks that programs and scripts still work which were written against a released Rust library, server or command line,
# and that every release has all its guards.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/compatibility.sh
. .ci/lib/programs.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}/python/bin"

"$tools/ruff" check --no-cache tests/compatibility
"$tools/ruff" format --no-cache --check tests/compatibility
MYPYPATH=clients/python/src "$tools/mypy" --strict --cache-dir=/dev/null tests/compatibility
python3 -B tests/compatibility/releases.py
python3 -B tests/compatibility/test_releases.py
tests/compatibility/api.sh
# A page that has only functions is just compiled, as a documentation test.
mapfile -t pages < <(grep --files-with-matches '^<!-- run' tests/compatibility/examples/*.md)
CONFORMANCE_SERVER="$PROGRAMS/ticketing-server" clients/scripts/run_examples.py . "${pages[@]}"
