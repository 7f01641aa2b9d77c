#!/usr/bin/env bash
# What fuzzing, the chaos scenarios, the test of the wall clock, the README's server and the sale in the Rust guide need.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

# libFuzzer is written in C++.
program c++ g++
debian iproute2 libfaketime libfuzzer-14-dev libsqlite3-dev openssl pkgconf
