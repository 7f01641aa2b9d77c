#!/usr/bin/env bash
# Compares the header and the shared library, which it builds in build-shared, with public-api.txt: public-api.sh [--add]
set -euo pipefail
cd "$(dirname "$0")/.."
cmake -S . -B build-shared -G Ninja -DBUILD_SHARED_LIBS=ON -DCMAKE_BUILD_TYPE=None >/dev/null
ninja -C build-shared --quiet

declared="$(../scripts/header_api.py include/ticketing/ticketing.h -std=c11)"
exported="$(nm --dynamic --defined-only build-shared/libticketing.so | awk '{ print $3 ": exported" }')"
soname="$(objdump --private-headers build-shared/libticketing.so | awk '$1 == "SONAME" { print $1, $2 }')"
printf '%s\n' "$declared" "$exported" "$soname" |
  ../scripts/compare-api.sh public-api.txt clients/c/scripts/public-api.sh "$@"
