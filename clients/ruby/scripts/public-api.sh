#!/usr/bin/env bash
# Compares the public API with public-api.txt; --add writes new entries into it.
set -euo pipefail
cd "$(dirname "$0")/.."
entries=$(ruby scripts/list_api.rb)
../scripts/compare-api.sh public-api.txt clients/ruby/scripts/public-api.sh "$@" <<<"$entries"
