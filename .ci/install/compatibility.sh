#!/usr/bin/env bash
# OpenSSL, Ruby, and the linter and the type checker of the Python client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

"$(dirname "$0")/ruby.sh"
exec "$(dirname "$0")/python.sh"
