#!/usr/bin/env bash
# The JavaScript client's tools, and its build, which several checks use side by side.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
# The adapter for redlock is compared with the original.
debian redis-server
"$(dirname "$0")/../../clients/javascript/scripts/prepare.sh"

cd "$(dirname "$0")/../../clients/javascript/frameworks"
if ! cmp -s package-lock.json node_modules/.installed-lock.json; then
  npm ci --ignore-scripts --loglevel=error
  cp package-lock.json node_modules/.installed-lock.json
fi
