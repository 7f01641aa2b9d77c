#!/usr/bin/env bash
# The JavaScript client's tools, and its build, which several checks use side by side.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program npm npm
program openssl openssl
"$(dirname "$0")/../../clients/javascript/scripts/prepare.sh"
