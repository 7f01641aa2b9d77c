#!/usr/bin/env bash
# Lints and tests the client of docs/src/write-a-client.md, and tests `conformance client` with safe clients and planted bugs.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/own-client.sh
if [ -z "${PROGRAMS:-}" ]; then
  for tool in ticketing-conformance xtask; do cargo build --locked --quiet --package "$tool"; done
fi
. .ci/lib/programs.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}/python/bin"
copied=$(mktemp --directory)
trap 'rm -rf "$copied"' EXIT

for file in client.py driver.py; do
  "$PROGRAMS/ticketing-conformance" program docs/src/write-a-client.md "$file" >"$copied/$file"
done
sources=("$copied" tests/handbook/own_client*.py)
"$tools/ruff" check --no-cache --select B,E,F,I,N,PERF,RET,SIM,UP,W --line-length 100 --target-version py315 "${sources[@]}"
"$tools/ruff" format --no-cache --diff --line-length 100 --target-version py315 "${sources[@]}"
"$tools/mypy" --strict --cache-dir=/dev/null "$copied"

PYTHONPATH="$copied" "$PROGRAMS/ticketing-server" dev --long-holds -- python3 -B tests/handbook/own_client_rules.py
# Outside the clone, rustup could choose another toolchain, which would build everything again.
toolchain=$(rustup show active-toolchain)
RUSTUP_TOOLCHAIN=${toolchain%% *} python3 -B tests/handbook/own_client.py "$copied"
