#!/usr/bin/env bash
# Compares the public API with public-api.txt and node-cron/public-api.txt; --add writes new entries into them.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/prepare.sh
entries=$(node scripts/list-api.mjs)
for module in testing adapters/redlock adapters/run-once; do
  entries+=$'\n'$(node scripts/list-api.mjs "dist/esm/$module.d.ts" | sed "s|^|${module#*/}/|")
done
../scripts/compare-api.sh public-api.txt clients/javascript/scripts/public-api.sh "$@" <<<"$entries"
node scripts/list-api.mjs dist/esm/adapters/node-cron.d.ts |
  ../scripts/compare-api.sh node-cron/public-api.txt clients/javascript/scripts/public-api.sh "$@"
