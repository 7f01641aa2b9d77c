#!/usr/bin/env bash
# Lints and tests the tools of `cargo xtask chaos`: the checker of histories, and the simulated disk.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/histories.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}"

cd tests/histories
unformatted=$("$(go env GOROOT)/bin/gofmt" -l .)
[ -z "$unformatted" ] || { echo "gofmt: $unformatted"; exit 1; }
go vet .
"$tools/staticcheck/bin/staticcheck" .
go test -count=1 .

cd ../power-cut
clang-format-22 --style=file:../../clients/c/.clang-format --dry-run --Werror power_cut.c
clang-tidy-22 --quiet --warnings-as-errors='*' power_cut.c \
  --checks='bugprone-*,-bugprone-easily-swappable-parameters,-*.DeprecatedOrUnsafeBufferHandling' --
"$tools/histories/bin/ruff" check --no-cache --select B,E,F,I,N,PERF,RET,SIM,UP,W --line-length 120 --target-version py315
"$tools/histories/bin/ruff" format --no-cache --check --line-length 120 --target-version py315
python3 -B test_power_cut.py
