#!/usr/bin/env bash
# Runs every command and code block of the README and the handbook, and its steps for a rotation, a lost node, a stuck key and each change.
# Those of the tutorial are in ticket-shop.sh.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/handbook.sh
. .ci/lib/programs.sh

python="${CI_TOOLS:-$PWD/target/ci-tools}/handbook/bin/python"
"$python" tests/handbook/fencing.py
PYTHONPATH=clients/python/src "$PROGRAMS/ticketing-server" dev -- "$python" tests/handbook/frameworks.py
PYTHONPATH=clients/python/src "$PROGRAMS/ticketing-server" dev -- "$python" -B tests/handbook/payouts.py
PATH="${CI_TOOLS:-$PWD/target/ci-tools}/minio/bin:$PATH" PYTHONPATH=clients/python/src "$python" -B tests/handbook/object_storage.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src "$python" -B tests/handbook/daily_job.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/operating.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/rotating.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/leaked_token.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/changing.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/grant_log.py
PATH="$PROGRAMS:$PATH" PYTHONPATH=clients/python/src python3 -B tests/handbook/grant_log_faults.py
PATH="$PROGRAMS:$PATH:/usr/sbin" PYTHONPATH=clients/python/src python3 -B tests/handbook/inspecting.py
PATH="$PROGRAMS:$PATH:/usr/sbin" PYTHONPATH=clients/python/src unshare --net "$python" -B tests/handbook/compose.py
.ci/lib/xtask docs --run
