#!/usr/bin/env bash
# The linter and the modules for the Go client's checks.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
# conda-forge's build is too old for Go 1.27.
staticcheck=honnef.co/go/tools/cmd/staticcheck@v0.8.2
if ! is_complete "$CI_TOOLS/staticcheck" "$staticcheck"; then
  GOBIN="$CI_TOOLS/staticcheck/bin" go install "$staticcheck"
  echo "$staticcheck" >"$CI_TOOLS/staticcheck/complete"
fi
go -C "$(dirname "$0")/../../clients/go/metrics" mod download
go -C "$(dirname "$0")/../../clients/go/gocron" mod download

# The guide's sale links Debian's SQLite, because compiling the driver's own copy is slow.
debian libsqlite3-dev
go mod download "$(grep --only-matching 'github.com/mattn/go-sqlite3@v[0-9.]*' "$(dirname "$0")/../../clients/go/README.md")"
