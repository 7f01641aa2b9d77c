#!/usr/bin/env bash
# Compares the public API of the libraries with public-api.txt: public-api.sh [--add]
# IS_BUILT says that the caller has built the tests.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/env.sh
[ -n "${IS_BUILT:-}" ] || dotnet build "${BUILD_FLAGS[@]}" tests

entries="$(dotnet tests/bin/Debug/net10.0/Ticketing.Tests.dll --public-api)"
../scripts/compare-api.sh public-api.txt clients/csharp/scripts/public-api.sh "$@" <<<"$entries"
