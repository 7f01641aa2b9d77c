#!/usr/bin/env bash
# Runs the README's first two commands, the linters and the API listings with the newest stable Rust, which new users get.
set -euo pipefail
cd "$(dirname "$0")/../.."

# A separate home leaves the machine's own `stable` toolchain at its version.
export RUSTUP_HOME="${CI_TOOLS:-$PWD/target/ci-tools}/newest-rust" RUSTUP_TOOLCHAIN=stable
rustup toolchain install --no-self-update --profile minimal --component clippy,rustfmt stable

status=0
.ci/lib/readme demo || status=1
.ci/lib/readme test || status=1
cargo fmt --all --check || status=1
cargo clippy --workspace --all-targets --locked --quiet -- -D warnings || status=1
tests/compatibility/api.sh || status=1
exit $status
