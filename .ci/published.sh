#!/usr/bin/env bash
# Runs the process tests of the server against the build that is published, which is linked with musl instead of glibc.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ -z "${TICKETING_TEST_SERVER:-}" ]; then
  .ci/install/rust.sh
  .ci/lib/xtask dist --profile dev --no-clients --target x86_64-unknown-linux-musl
  export TICKETING_TEST_SERVER="$PWD/target/x86_64-unknown-linux-musl/debug/ticketing-server"
fi
output=$(mktemp)
trap 'rm "$output"' EXIT
# The packages, the profile and the threads are those of `cargo xtask test --tools`, which has built the tests.
export CARGO_PROFILE_DEV_INCREMENTAL=false
cargo test --locked --workspace --exclude=ticketing-table-bench --test server -- --test-threads=16 process:: | tee "$output"
grep --quiet '^test result: ok. [1-9]' "$output" || { echo "error: no test has a name with process::" >&2; exit 1; }
