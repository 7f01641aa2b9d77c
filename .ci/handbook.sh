#!/usr/bin/env bash
# Runs every command and code block of the README and the handbook. Those of the tutorial are in ticket-shop.sh.
set -euo pipefail
cd "$(dirname "$0")/.."

.ci/install/handbook.sh

"${CI_TOOLS:-$PWD/target/ci-tools}/handbook/bin/python" conformance/documents/fencing.py
.ci/lib/xtask docs --run
