#!/usr/bin/env bash
# Compares the public API with public-api.txt; --add writes new entries into it.
set -euo pipefail
cd "$(dirname "$0")/.."
entries=$(go run ./internal/cmd/list-api && go -C ticketingtest run ../internal/cmd/list-api | sed 's/^/ticketingtest: /')
../scripts/compare-api.sh public-api.txt clients/go/scripts/public-api.sh "$@" <<<"$entries"
