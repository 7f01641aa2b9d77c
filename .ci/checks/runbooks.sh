#!/usr/bin/env bash
# Runs the runbooks' commands for a lost node and for a forced recovery: .ci/checks/runbooks.sh [--long]
#
# With --long, it also sits out the 282 s in which the recovered cluster grants nothing.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/runbooks.sh
. .ci/lib/programs.sh

# No user, file or process of the test outlives these namespaces. The shell stays, to reap the servers.
PATH="$PROGRAMS:$PATH:/usr/sbin" PYTHONPATH=clients/python/src unshare --net --uts --pid --mount-proc --kill-child \
  sh -c 'python3 -B tests/handbook/runbooks.py "$@"; exit' sh "$@"
