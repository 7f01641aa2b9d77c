#!/usr/bin/env bash
# A browser, and the checkers of the texts that the deployment page writes.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program chromium chromium
program npm npm
program shellcheck shellcheck
"$(dirname "$0")/kubernetes-schemas.sh"
