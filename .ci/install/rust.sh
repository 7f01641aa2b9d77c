#!/usr/bin/env bash
# The oldest supported Rust, the target of the published programs, and what fuzzing and the chaos scenarios need.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

cd "$(dirname "$0")/../.."
oldest=$(sed -n 's/^rust-version = "\(.*\)"$/\1.0/p' Cargo.toml)
cargo "+$oldest" clippy --version >/dev/null 2>&1 ||
  rustup toolchain install --no-self-update --profile minimal --component clippy "$oldest"
[ -d "$(rustc --print target-libdir --target x86_64-unknown-linux-musl)" ] || rustup target add x86_64-unknown-linux-musl
# libFuzzer is written in C++.
program c++ g++
debian iproute2 libfaketime libfuzzer-14-dev openssl
