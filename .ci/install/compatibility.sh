#!/usr/bin/env bash
# OpenSSL, Ruby, SQLite for the released Rust sale, and the linter and the type checker of the Python client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian libsqlite3-dev pkgconf
"$(dirname "$0")/ruby.sh"
exec "$(dirname "$0")/python.sh"
