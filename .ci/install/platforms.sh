#!/usr/bin/env bash
# What builds for macOS and aarch64 Linux, and what runs the programs of the latter here.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

cd "$(dirname "$0")/../.."
debian gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user
for target in aarch64-apple-darwin aarch64-unknown-linux-musl; do
  [ -d "$(rustc --print target-libdir --target $target)" ] || rustup target add $target
done
pypi zig cargo-zigbuild==0.25.1 ziglang==0.17.1
