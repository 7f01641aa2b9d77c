#!/usr/bin/env bash
# Compares the header, with what C++20 adds to it, with public-api.txt: public-api.sh [--add]
set -euo pipefail
cd "$(dirname "$0")/.."
declared="$(../scripts/header_api.py include/ticketing/ticketing.hpp -std=c++20 -I../c/include)"
../scripts/compare-api.sh public-api.txt clients/cpp/scripts/public-api.sh "$@" <<<"$declared"
