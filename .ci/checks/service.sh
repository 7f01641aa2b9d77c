#!/usr/bin/env bash
# Tests the systemd unit: it is valid and strict, and it allows all that the server does.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/service.sh
. .ci/lib/programs.sh

# In these namespaces all ports are free, and no process outlives the test.
PATH="$PROGRAMS:$PATH" unshare --net --pid --mount-proc --kill-child \
  sh -ec 'ip link set lo up; python3 packaging/service-test.py --verbose'
