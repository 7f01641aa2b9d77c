#!/usr/bin/env bash
# Runs more seeds of both simulations than the tests do, with the programs that the tests have built. `cargo xtask sim` makes an
# optimised build, which pays for several hundred seeds.
set -euo pipefail
cd "$(dirname "$0")/.."

test=seeds_keep_every_invariant
output=$(mktemp)
trap 'rm "$output"' EXIT
COUNT=100 cargo test --locked --lib --test simulation -- $test 2>&1 | tee "$output"
[ "$(grep --count '^test result: ok. 1 passed' "$output")" = 2 ] || { echo "error: two tests must have the name $test" >&2; exit 1; }
