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
