#!/usr/bin/env bash
# Builds the programs that the checks use, into the folder $PROGRAMS. Later builds cannot replace them there.
set -euo pipefail
cd "$(dirname "$0")/../.."

binaries=(ticketing ticketing-conformance ticketing-dist ticketing-server)
examples=(conformance-driver settings)
# These are the packages of `cargo xtask test --tools`, and examples have the dependencies of tests. So cargo chooses the same
# features, and compiles no dependency again.
cargo build --locked --workspace --exclude=ticketing-table-bench "${binaries[@]/#/--bin=}" "${examples[@]/#/--example=}"
# As `cargo xtask` has built it.
cargo build --locked --package xtask
mkdir -p "$PROGRAMS"
cp target/debug/xtask "${binaries[@]/#/target/debug/}" "${examples[@]/#/target/debug/examples/}" "$PROGRAMS"
