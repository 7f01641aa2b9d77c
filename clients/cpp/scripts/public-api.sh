#!/usr/bin/env bash
# Compares the headers, with what C++20 adds to them, with public-api.txt: public-api.sh [--add]
set -euo pipefail
cd "$(dirname "$0")/.."
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
cat include/ticketing/{ticketing,testing}.hpp >"$work/api.hpp"
declared="$(../scripts/header_api.py "$work/api.hpp" -std=c++20 -Iinclude -I../c/include)"
../scripts/compare-api.sh public-api.txt clients/cpp/scripts/public-api.sh "$@" <<<"$declared"
