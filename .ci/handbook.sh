#!/usr/bin/env bash
# Runs every command and code block of the README and the handbook, and its steps for a rotation, a lost node, a stuck key and each change.
# Those of the tutorial are in ticket-shop.sh.
set -euo pipefail
cd "$(dirname "$0")/.."

.ci/install/handbook.sh
. .ci/lib/programs.sh

python="${CI_TOOLS:-$PWD/target/ci-tools}/handbook/bin/python"
"$python" conformance/documents/fencing.py
PYTHONPATH=clients/python/src "$PROGRAMS/ticketing-server" dev -- "$python" conformance/documents/frameworks.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B conformance/documents/operating.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B conformance/documents/changing.py
PATH="$PROGRAMS:$PATH:/usr/sbin" PYTHONPATH=clients/python/src python3 -B conformance/documents/inspecting.py
PATH="$PROGRAMS:$PATH:/usr/sbin" PYTHONPATH=clients/python/src unshare --net "$python" -B conformance/documents/compose.py
.ci/lib/xtask docs --run
