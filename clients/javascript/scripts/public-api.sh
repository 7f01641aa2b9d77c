#!/usr/bin/env bash
# Compares the public API with public-api.txt; --add writes new entries into it.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/prepare.sh
entries=$(node scripts/list-api.mjs)
for module in testing adapters/redlock adapters/run-once; do
  entries+=$'\n'$(node scripts/list-api.mjs "dist/esm/$module.d.ts" | sed "s|^|${module#*/}/|")
done
../scripts/compare-api.sh public-api.txt clients/javascript/scripts/public-api.sh "$@" <<<"$entries"
