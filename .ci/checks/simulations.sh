#!/usr/bin/env bash
# Runs more seeds of all simulations than the tests do, with the programs that the tests have built. `cargo xtask sim` makes an
# optimised build, which pays for several hundred seeds.
set -euo pipefail
cd "$(dirname "$0")/../.."

test=seeds_keep_every_invariant
output=$(mktemp)
trap 'rm "$output"' EXIT
COUNT=100 cargo test --locked --lib --test simulation -- $test 2>&1 | tee "$output"
[ "$(grep --count "$test \.\.\. ok$" "$output")" = 3 ] || { echo "error: three tests must have the name $test" >&2; exit 1; }
