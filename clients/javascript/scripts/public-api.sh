#!/usr/bin/env bash
# Compares the public API with public-api.txt; --add writes new entries into it.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/prepare.sh
entries=$(node scripts/list-api.mjs)
../scripts/compare-api.sh public-api.txt clients/javascript/scripts/public-api.sh "$@" <<<"$entries"
