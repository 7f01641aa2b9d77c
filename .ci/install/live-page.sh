#!/usr/bin/env bash
# A browser for the live page.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program chromium chromium
program npm npm
