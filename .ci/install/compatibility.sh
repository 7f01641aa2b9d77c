#!/usr/bin/env bash
# OpenSSL, Ruby, and the linter and the type checker of the Python client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program ruby ruby
exec "$(dirname "$0")/python.sh"
