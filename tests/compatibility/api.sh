#!/usr/bin/env bash
# Compares the Rust client and both programs with their listings. --add writes new entries into them, and never removes one.
# Also checks that the listings of all languages have their released entries, and tests these guards.
set -euo pipefail
cd "$(dirname "$0")/../.."

tests/compatibility/test-guards.sh
tests/compatibility/released-api.sh "$(tail -n 1 tests/compatibility/releases.txt | cut -d ' ' -f 1)"

API_JSON=$(mktemp --directory)
trap 'rm -rf "$API_JSON"' EXIT
# The client, and the crates whose items it re-exports.
export API_JSON API_CRATES='auth|client|wire_codec'
RUSTDOC=$PWD/tests/compatibility/rustdoc-json.sh cargo test --locked --quiet --doc
. .ci/lib/programs.sh

status=0
compare() {
  clients/scripts/compare-api.sh "tests/compatibility/$1-public-api.txt" tests/compatibility/api.sh "${@:2}" <"$API_JSON/entries" || status=1
}
python3 -B tests/compatibility/rust_api.py "$API_JSON" ticketing_client >"$API_JSON/entries"
sed -n '/^\[features\]/,/^\[/s/^\([a-z0-9_-]*\) = .*/feature \1/p' crates/client/Cargo.toml >>"$API_JSON/entries"
compare client "$@"
python3 -B tests/compatibility/programs_api.py "$PROGRAMS" >"$API_JSON/entries"
sed -nE 's/^(USER|EXPOSE|ENTRYPOINT) /Dockerfile: &/p' Dockerfile >>"$API_JSON/entries"
compare programs "$@"
exit $status
