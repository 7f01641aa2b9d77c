#!/usr/bin/env bash
# What checks the systemd unit.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian iproute2 openssl strace systemd
