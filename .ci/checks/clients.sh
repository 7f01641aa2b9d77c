#!/usr/bin/env bash
# Tests every client with the mock server. Then all run together against real servers, whose leaders are killed and which restart.
set -euo pipefail
cd "$(dirname "$0")/../.."
export MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'

python3 -B conformance/tests/faulty_clients.py .ci/lib/xtask conformance
# `cargo xtask test --tools` has the scenarios of the Rust client.
.ci/lib/xtask conformance --require-all --skip-group readme --skip-language rust
# This builds the one driver that is left.
.ci/lib/xtask conformance --language rust --group events
conformance/check-drivers.sh
# The other long scenarios take minutes. A blocking driver shares this code with its client's other mode, and would need a thread for each call.
.ci/lib/xtask conformance long --no-build --scenario at-most-16384 --skip-language={c,java,python}-blocking
.ci/lib/xtask conformance names --no-build
.ci/lib/xtask conformance live --no-build
.ci/lib/xtask conformance --released line --no-build --holds 18
