#!/usr/bin/env bash
# The JavaScript client's tools, and its build, which several checks use side by side.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
# The adapter for redlock is compared with the original.
debian redis-server
"$(dirname "$0")/../../clients/javascript/scripts/prepare.sh"

cd "$(dirname "$0")/../../clients/javascript"
for folder in node-cron frameworks; do
  if ! cmp -s "$folder/package-lock.json" "$folder/node_modules/.installed-lock.json"; then
    npm --prefix "$folder" ci --ignore-scripts --loglevel=error
    cp "$folder/package-lock.json" "$folder/node_modules/.installed-lock.json"
  fi
done
