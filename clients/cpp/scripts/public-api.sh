#!/usr/bin/env bash
# Compares the headers with public-api.txt: public-api.sh [--add]
set -euo pipefail
cd "$(dirname "$0")/.."
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
cat include/ticketing/{ticketing,testing}.hpp >"$work/api.hpp"
declared="$(../scripts/header_api.py "$work/api.hpp" -std=c++23 -Iinclude -I../c/include)"
../scripts/compare-api.sh public-api.txt clients/cpp/scripts/public-api.sh "$@" <<<"$declared"
