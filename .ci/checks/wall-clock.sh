#!/usr/bin/env bash
# Runs the command line's test of a wall clock that jumps. It needs libfaketime, so `cargo xtask test` leaves it out.
set -euo pipefail
cd "$(dirname "$0")/../.."

test=holds::a_jump_of_the_wall_clock_is_named
output=$(mktemp)
trap 'rm "$output"' EXIT
cargo test --locked --test cli -- --ignored --exact $test | tee "$output"
grep --quiet '^test result: ok. 1 passed' "$output" || { echo "error: no ignored test has the name $test" >&2; exit 1; }
