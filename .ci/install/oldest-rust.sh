#!/usr/bin/env bash
# The oldest supported Rust, with Clippy.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/rust.sh

cargo "+$(oldest_rust)" clippy --version >/dev/null 2>&1 ||
  rustup toolchain install --no-self-update --profile minimal --component clippy "$(oldest_rust)"
