#!/usr/bin/env bash
# The linters of shell scripts and workflows.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program shellcheck shellcheck
conda_forge actionlint actionlint=1.7.12
