#!/usr/bin/env bash
# What the commands of the runbooks need.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian iproute2 sudo
