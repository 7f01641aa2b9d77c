#!/usr/bin/env bash
# Takes the place of rustdoc in `cargo test --doc`, and writes the crate's JSON into $API_JSON instead of testing it.
# So it reads the libraries that the tests have built. `cargo doc` would compile all dependencies once more.
# A warning about their documentation is an error.
set -euo pipefail

arguments=()
while [ $# -gt 0 ]; do
  case $1 in
  --test) ;;
  --test-run-directory | --test-args) shift ;;
  *) arguments+=("$1") ;;
  esac
  shift
done
[[ " ${arguments[*]} " =~ \ --crate-name\ ticketing_($API_CRATES)\  ]] || exit 0
# The format is not stable yet, and this variable lets a stable toolchain write it.
RUSTC_BOOTSTRAP=1 exec rustdoc "${arguments[@]}" -Z unstable-options --output-format json --deny warnings --out-dir "$API_JSON"
