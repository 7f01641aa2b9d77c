#!/usr/bin/env bash
# Tests the systemd unit: it is valid and strict, and it allows all that the server does.
set -euo pipefail
cd "$(dirname "$0")/.."

packages="iproute2 openssl strace systemd"
dpkg -s $packages >/dev/null 2>&1 || { apt-get update -qq && apt-get install -y -qq --no-install-recommends $packages; }
cargo build --locked --quiet --bin ticketing-server --bin ticketing

# In these namespaces all ports are free, and no process outlives the test.
PATH="$PWD/target/debug:$PATH" unshare --net --pid --mount-proc --kill-child \
  sh -ec 'ip link set lo up; python3 packaging/service-test.py --verbose'
