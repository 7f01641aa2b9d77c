#!/usr/bin/env bash
# The Python client's linters, and the build of the JavaScript client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

"$(dirname "$0")/python.sh"
"$(dirname "$0")/../../clients/javascript/scripts/prepare.sh"
