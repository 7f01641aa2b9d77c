#!/usr/bin/env bash
# What the checker of histories and the simulated disk need: Porcupine and the linters.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/install.sh

# It has staticcheck.
.ci/install/go.sh
debian clang-format-22 clang-tidy-22
program python3 python3
pypi histories ruff==0.17.9
# Fills Go's caches, so that a chaos run only has to link the checker.
go -C tests/histories build -o "$CI_TOOLS/histories/checker"
