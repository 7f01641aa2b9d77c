#!/usr/bin/env bash
# What the test of the server's syncs needs.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian strace
