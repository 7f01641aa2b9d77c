#!/usr/bin/env bash
# What builds, lints and tests the C++ client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian clang-14 clang-format clang-tidy cmake g++ libgtest-dev libssl-dev ninja-build openssl
program python3 python3
