#!/usr/bin/env bash
# What builds, lints and tests the C client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian binutils clang-14 clang-format clang-tidy cmake faketime gcc libcmocka-dev libssl-dev ninja-build openssl pkg-config valgrind
program python3 python3
