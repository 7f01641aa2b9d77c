#!/usr/bin/env bash
# What builds, lints and tests the C++ client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian clang-22 clang-format-22 clang-tidy-22 libgtest-dev libsqlite3-dev libssl-dev ninja-build openssl
program python3 python3
