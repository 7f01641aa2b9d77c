#!/usr/bin/env bash
# Runs the process tests of the server against the build that is published, which is optimised, and linked with musl instead of glibc.
# That includes those that `cargo xtask test` leaves out, so it needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/published.sh
if [ -z "${TICKETING_TEST_SERVER:-}" ]; then
  .ci/lib/readme dist
  export TICKETING_TEST_SERVER="$PWD/target/x86_64-unknown-linux-musl/release/ticketing-server"
fi
output=$(mktemp)
trap 'rm "$output"' EXIT
cargo test --locked --test server process:: -- --include-ignored | tee "$output"
grep --quiet '^test result: ok. [1-9]' "$output" || { echo "error: no test has a name with process::" >&2; exit 1; }
