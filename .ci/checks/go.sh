#!/usr/bin/env bash
# Builds, lints and tests the Go client, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
# The test helper looks for the server there.
export PATH="$PROGRAMS:$PATH"
cd clients/go
../../.ci/install/go.sh

unformatted=$("$(go env GOROOT)/bin/gofmt" -l .)
[ -z "$unformatted" ] || { echo "gofmt: $unformatted"; exit 1; }
go vet ./...
for system in windows darwin; do GOOS=$system go vet . ./ticketingtest; done
# Its settings are in staticcheck.conf.
"${CI_TOOLS:-$PWD/../../target/ci-tools}/staticcheck/bin/staticcheck" ./...
scripts/public-api.sh
# `go vet` has run above, with more checks.
go test -race -vet=off -count=1 -v ./...
# The README's metrics need Prometheus, in a module of its own.
go -C metrics test -count=1 -v ./...
../../tests/compatibility/released_examples.py . README.md

# The adapter for gocron is a module of its own too.
cd gocron
go vet ./...
"${CI_TOOLS:-$PWD/../../../target/ci-tools}/staticcheck/bin/staticcheck" ./...
./public-api.sh
# Its tests mostly wait, so they all run side by side.
go test -race -vet=off -count=1 -parallel 16 -v ./...
../../scripts/run_examples.py . README.md
../../../tests/compatibility/released_examples.py . README.md
