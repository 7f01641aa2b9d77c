#!/usr/bin/env bash
# Compares the public API of the client's last build with public-api.txt; --add writes new entries into it.
set -euo pipefail
cd "$(dirname "$0")"
entries=$(cd .. && node scripts/list-api.mjs dist/esm/adapters/node-cron.d.ts)
../../scripts/compare-api.sh public-api.txt clients/javascript/node-cron/public-api.sh "$@" <<<"$entries"
