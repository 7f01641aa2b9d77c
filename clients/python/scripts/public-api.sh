#!/usr/bin/env bash
# Compares the public API with public-api.txt; --add writes new entries into it. It needs griffe.
set -euo pipefail
cd "$(dirname "$0")/.."
python="${CI_TOOLS:-../../target/ci-tools}/python/bin/python"
[ -x "$python" ] || python=python3
entries=$("$python" scripts/list_api.py)
../scripts/compare-api.sh public-api.txt clients/python/scripts/public-api.sh "$@" <<<"$entries"
