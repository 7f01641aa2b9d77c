#!/usr/bin/env bash
# Compares the headers and the shared library, which it builds in build-shared, with public-api.txt: public-api.sh [--add]
set -euo pipefail
cd "$(dirname "$0")/.."
cmake -S . -B build-shared -G Ninja -DBUILD_SHARED_LIBS=ON -DCMAKE_BUILD_TYPE=None >/dev/null
ninja -C build-shared --quiet

cat include/ticketing/{ticketing,testing}.h >build-shared/api.h
declared="$(../scripts/header_api.py build-shared/api.h -std=c23 -Iinclude)"
exported="$(nm --dynamic --defined-only build-shared/libticketing.so | awk '{ print $3 ": exported" }')"
soname="$(objdump --private-headers build-shared/libticketing.so | awk '$1 == "SONAME" { print $1, $2 }')"
printf '%s\n' "$declared" "$exported" "$soname" |
  ../scripts/compare-api.sh public-api.txt clients/c/scripts/public-api.sh "$@"
