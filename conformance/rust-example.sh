#!/bin/sh
# Runs src/main.rs of the current directory in a new package that depends on the Rust client.
# `cargo xtask conformance --group readme` uses this for the README's example.
set -eu
# Only the sale needs rusqlite. It isn't in the workspace's lock file, so cargo has to look it up.
# It links the system's SQLite, because compiling the bundled one is slow.
if grep -q 'rusqlite::' src/main.rs; then
  rusqlite='rusqlite = { version = "=0.44.0", default-features = false }'
else
  export CARGO_NET_OFFLINE=true
fi
cat > Cargo.toml <<TOML
[package]
name = "readme-example"
edition = "2024"

[dependencies]
ticketing-client = { path = "$CLIENT/crates/client" }
tokio = { version = "1", features = ["macros", "rt-multi-thread"] }
# With the features that these have in the workspace, its builds of ring and rustls are reused.
getrandom = { version = "0.2", features = ["std"] }
once_cell = "1"
$(! grep -q 'tracing::' src/main.rs || echo 'tracing = { version = "0.1", default-features = false }')
${rusqlite:-}

[workspace]

# As in the workspace, so that its build results are reused.
[profile.dev]
debug = false
lto = "off"

[profile.dev.package]
blake3.opt-level = 1
TOML
cp "$CLIENT/Cargo.lock" .
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$CLIENT/target}"
exec cargo run --quiet
