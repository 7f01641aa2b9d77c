#!/usr/bin/env bash
# Runs the server's tests that open thousands of connections. They need a hard limit of 18,000 open files, so `cargo xtask test`
# leaves them out.
set -euo pipefail
cd "$(dirname "$0")/../.."

count=$(grep --recursive --fixed-strings '= many_connections();' crates/server/tests | wc --lines)
output=$(mktemp)
trap 'rm "$output"' EXIT
# published.sh runs the tests that need root or strace.
cargo test --locked --test server -- --ignored --skip ::as_root_ --skip ::under_strace_ | tee "$output"
grep --quiet "^test result: ok. $count passed" "$output" ||
  { echo "error: $count tests call many_connections(); mark those, and no others, with #[ignore]" >&2; exit 1; }
