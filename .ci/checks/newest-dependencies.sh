#!/usr/bin/env bash
# Compiles a new project that depends on the Rust client, and fails on any warning. Users don't get our lock file, so they
# get the newest compatible dependencies, which may have deprecated something that we call.
set -euo pipefail
cd "$(dirname "$0")/../.."
client="$PWD/crates/client"
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT

cargo init --quiet --vcs none --name newcomer "$work"
cargo add --quiet --manifest-path "$work/Cargo.toml" --path "$client"
cargo check --color never --manifest-path "$work/Cargo.toml" 2>&1 | tee "$work/log"
# A download that cargo had to retry says nothing about the client.
if grep '^warning' "$work/log" | grep --invert-match 'spurious network error'; then
  echo "error: a new project that depends on crates/client gets the warnings above" >&2
  exit 1
fi
