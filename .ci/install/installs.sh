#!/usr/bin/env bash
# What packs the Python and JavaScript clients, and what checks the Debian package.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian lintian sudo systemd
"$(dirname "$0")/javascript.sh"
"$(dirname "$0")/python.sh"
