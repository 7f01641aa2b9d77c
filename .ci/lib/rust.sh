# shellcheck shell=bash
# Sourced in the root of the repository.

# Prints the first release of the oldest Rust that the manifests promise.
oldest_rust() { sed -n 's/^rust-version = "\(.*\)"$/\1.0/p' Cargo.toml; }
