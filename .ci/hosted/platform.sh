#!/usr/bin/env bash
# The tests of .ci/checks/platforms.sh on a real macOS or Windows, which needs Rust, Go and Python 3.15. On Windows, run it in Git's bash.
set -euo pipefail
cd "$(dirname "$0")/../.."

cargo build --locked --package ticketing-server --package ticketing-cli
cargo test --locked --package ticketing-server --test server sockets::
cargo test --locked --package ticketing-server --test server beyond_the_linger_limit -- --ignored
PROGRAMS=target/debug PYTHONPATH=clients/python/src python tests/platforms/test_programs.py
PATH="$PWD/target/debug:$PATH" go -C clients/go/ticketingtest test -count=1 -v
