#!/usr/bin/env bash
# Nightly Rust for fuzzing, the oldest supported Rust, and the target of the published programs.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

cd "$(dirname "$0")/../.."
oldest=$(sed -n 's/^rust-version = "\(.*\)"$/\1.0/p' Cargo.toml)
installed=$(rustup toolchain list)
for toolchain in nightly "$oldest"; do
  grep --quiet "^$toolchain-$(uname -m)-" <<<"$installed" ||
    rustup toolchain install --no-self-update --profile minimal "$toolchain"
done
[ -d "$(rustc --print target-libdir --target x86_64-unknown-linux-musl)" ] || rustup target add x86_64-unknown-linux-musl
# libFuzzer is compiled from C++.
program c++ g++
